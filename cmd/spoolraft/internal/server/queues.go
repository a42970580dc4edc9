package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/spoolraft/spoolraft/cluster"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi"
)

const (
	// defaultQueues is where the hosted service's local image looks, too.
	defaultQueues = "/etc/spooler/queues.d"
	queuesUsage   = "directory with a file NAME.yaml for each queue to make where it is missing (default " + defaultQueues + " where it exists)"

	declareTimeout = 10 * time.Second // of one try
	declarePause   = 100 * time.Millisecond
)

// declaredQueue is a queue of the default spool that a file asks for.
type declaredQueue struct {
	name, path string
	settings   fsm.Patch
}

// readQueues reads the files of a directory, "" being the default one. An error names
// file and line.
func readQueues(directory string) ([]declaredQueue, error) {
	given := directory != ""
	if !given {
		directory = defaultQueues
	}
	files, err := os.ReadDir(directory)
	if !given && errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, configErrorf("the directory of queues cannot be read: %s", err)
	}
	var queues []declaredQueue
	for _, file := range files {
		name, ok := strings.CutSuffix(file.Name(), ".yaml")
		if !ok || strings.HasPrefix(name, ".") {
			continue
		}
		q := declaredQueue{name: name, path: filepath.Join(directory, file.Name())}
		if !fsm.ValidName(name) {
			return nil, configErrorf("%s: no queue can have this name: a name has 1 to %d characters of A-Z a-z 0-9 _ : -", q.path, fsm.MaxNameBytes)
		}
		if q.settings, err = readQueueFile(q.path); err != nil {
			return nil, err
		}
		queues = append(queues, q)
	}
	return queues, nil
}

// readQueueFile reads the members of a create call. Each is checked by itself, to tell
// its line, and then all.
func readQueueFile(path string) (settings fsm.Patch, err error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return settings, configErrorf("the file of a queue cannot be read: %s", err)
	}
	var document yaml.Node
	if err := yaml.Unmarshal(text, &document); err != nil {
		return settings, configErrorf("%s: %s", path, strings.TrimPrefix(err.Error(), "yaml: "))
	}
	if len(document.Content) == 0 {
		return settings, nil
	}
	root := document.Content[0]
	if root.Kind != yaml.MappingNode {
		if root.Tag == "!!null" {
			return settings, nil
		}
		return settings, configErrorf("%s:%d: settings are expected, such as leaseTimeoutSeconds: 30", path, root.Line)
	}
	var members []string
	for i := 0; i < len(root.Content); i += 2 {
		name, node := root.Content[i], root.Content[i+1]
		var value any
		if err := node.Decode(&value); err != nil {
			return settings, configErrorf("%s:%d: %s", path, node.Line, err)
		}
		member, err := json.Marshal(map[string]any{name.Value: value})
		if err != nil {
			return settings, configErrorf("%s:%d: %s", path, node.Line, err)
		}
		members = append(members, string(member[1:len(member)-1]))
		for _, body := range []string{string(member), "{" + strings.Join(members, ",") + "}"} {
			if settings, err = httpapi.ParseSettings(body); err != nil {
				return settings, configErrorf("%s:%d: %s", path, name.Line, err)
			}
		}
	}
	return settings, nil
}

// declaring is a node that is not ready before the queues of its files are there: who
// waits for it means to use them.
type declaring struct {
	*cluster.Node
	declared atomic.Bool
}

var errDeclaring = errors.New("the queues of its files are being made")

// Ready implements [httpapi.Broker].
func (d *declaring) Ready() error {
	if err := d.Node.Ready(); err != nil || d.declared.Load() {
		return err
	}
	return errDeclaring
}

// declare makes what is missing, and leaves alone what exists.
func (d *declaring) declare(ctx context.Context, queues []declaredQueue, logger *slog.Logger) {
	for _, q := range queues {
		for !d.declareOne(ctx, q, logger) {
			select {
			case <-ctx.Done():
				return
			case <-time.After(declarePause):
			}
		}
	}
	d.declared.Store(true)
}

// declareOne reports false where it has to be tried again: while there is no leader, or
// an outcome is not known.
func (d *declaring) declareOne(ctx context.Context, q declaredQueue, logger *slog.Logger) bool {
	ctx, cancel := context.WithTimeout(ctx, declareTimeout)
	defer cancel()
	found, err := d.Read(ctx, fsm.Query{Kind: fsm.QueryQueue, Spool: fsm.DefaultSpool, Queue: q.name})
	if err != nil {
		return false
	}
	if found.Code == fsm.CodeOK {
		if other := differences(q.settings, found.Queues[0].Settings); len(other) > 0 {
			logger.Warn("a queue exists with other settings than its file says, and is left as it is", "queue", q.name, "file", q.path, "settings", other)
		}
		return true
	}
	made, err := d.Do(ctx, &fsm.Command{Op: fsm.OpCreateQueue, Spool: fsm.DefaultSpool, Queue: q.name, Patch: q.settings})
	switch {
	case err != nil || made.Code == fsm.CodeQueueExists:
		return false
	case made.Code == fsm.CodeOK:
		logger.Info("made the queue of a file", "queue", q.name, "file", q.path)
	default:
		logger.Warn("the queue of a file cannot be made", "queue", q.name, "file", q.path, "code", fmt.Sprint(made.Code))
	}
	return true
}

// differences names the settings that a file gives and a queue has otherwise.
func differences(file fsm.Patch, now fsm.Settings) (names []string) {
	for _, s := range []struct {
		field fsm.Field
		name  string
		same  bool
	}{
		{fsm.FieldLeaseTimeout, "leaseTimeoutSeconds", file.To.LeaseTimeoutSeconds == now.LeaseTimeoutSeconds},
		{fsm.FieldMaxRetries, "maxRetries", file.To.MaxRetries == now.MaxRetries},
		{fsm.FieldDedupWindow, "dedupWindowSeconds", file.To.DedupWindowSeconds == now.DedupWindowSeconds},
		{fsm.FieldRetention, "retentionSeconds", file.To.RetentionSeconds == now.RetentionSeconds},
		{fsm.FieldRecvRateLimit, "recvRateLimit", file.To.RecvRateLimit == now.RecvRateLimit},
		{fsm.FieldPaused, "paused", file.To.Paused == now.Paused},
	} {
		if file.Set&s.field != 0 && !s.same {
			names = append(names, s.name)
		}
	}
	return names
}
