package sim

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"sync"

	"github.com/spoolraft/spoolraft/fsm"
)

// finalProbe stands for a probe that the leader has answered without an entry.
const finalProbe = "Probe"

// reach is the set of operations, options and results that have occurred in a run.
type reach struct{ seen sync.Map }

func (r *reach) note(name string) { r.seen.LoadOrStore(name, nil) }

func (r *reach) result(code fsm.Code) { r.note(fmt.Sprintf("Code %d", code)) }

func (r *reach) command(c *fsm.Command) {
	r.note(fmt.Sprintf("Op %d", c.Op))
	if !modeled(c) { // Only the model checks what an option does.
		return
	}
	for field, value := range reflect.ValueOf(c).Elem().Fields() {
		if !value.IsZero() {
			r.note("Command." + field.Name)
		}
	}
}

func (r *reach) names() (all []string) {
	for name := range r.seen.Range {
		all = append(all, name.(string))
	}
	return all
}

// excused lists what no run needs to reach, by reason.
var excused = map[string][]string{
	"It is not written to the log.":                                            {"Command.Since"},
	"A node proposes nothing before OpInit.":                                   {"CodeNotInitialised"},
	"It enters no log, and only producers retry their keys in time.":           {"CodeDedupInFlight"},
	"It enters no log, and only a request of the HTTP API asks for it.":        {"CodeUnreadablePayload"},
	"Only a Status has it.":                                                    {"CodeMessageNotFound"},
	"Only Result.Item returns it.":                                             {"CodePredecessorFailed"},
	"It belongs to the stores of channels' keys, which package channel tests.": {"Command.StoresVersion"},
	"An explorer keeps its spool far below this limit, because the model is slow.": {
		"CodeQueueLimit", "CodeDocumentLimit", "CodeSpoolLimit", "CodeJobLimit", "CodeTopicLimit", "CodeSubscriptionLimit", "CodeCopiesTooLarge",
	},
	"It rejects a mistake in the command, which no fault affects.": {"CodeCoalescingFixed", "CodeTopicReplaced", "CodeQueueReplaced", "CodeTopicExists", "CodeJobRunning", "CodeGroupNeedsTenant"},
}

var numberedConstant = regexp.MustCompile(`(?m)^\t(\w+) +(Op|Code) = (\d+)`)

// Unreached returns the operations, options and results that are neither among those reached nor excused. It
// finds their names in the source of package fsm, so a new one needs no entry here.
func Unreached(fsmDir string, reached map[string]bool) (names []string, err error) {
	require := func(name, key string) {
		for _, list := range excused {
			if slices.Contains(list, name) {
				return
			}
		}
		if !reached[key] {
			names = append(names, name)
		}
	}
	for _, file := range []string{"command.go", "command_result.go"} {
		source, err := os.ReadFile(filepath.Join(fsmDir, file))
		if err != nil {
			return nil, err
		}
		for _, constant := range numberedConstant.FindAllStringSubmatch(string(source), -1) {
			require(constant[1], constant[2]+" "+constant[3])
		}
	}
	for field := range reflect.TypeFor[fsm.Command]().Fields() {
		if field.IsExported() {
			require("Command."+field.Name, "Command."+field.Name)
		}
	}
	require(finalProbe, finalProbe)
	return names, nil
}
