package prepare

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/queuefile"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/settings"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/textfile"
	"github.com/spoolraft/spoolraft/internal/disk/durable"
)

// settingsFileName is the file in a prepared directory with the settings of all nodes.
const settingsFileName = "settings.yaml"

const emptySettings = `# The settings of all nodes, such as "max-payload: 4194304". "spoolraft serve --help" lists them.
# The function upgrade of deploy/cluster.sh applies a change.
`

// A node's config.yaml ends with a copy of the cluster's settings, between these lines. deploy/install.sh knows them too.
const (
	copyBegins = "# BEGIN a copy of " + settingsFileName + ". Edit that file, because cluster prepare rewrites these lines.\n"
	copyEnds   = "# END of the copy\n"
)

var copiedSettings = regexp.MustCompile(`(?ms)^# BEGIN a copy of .*?^# END of the copy\r?$\n?`)

// perNode lists the settings that [Layout.config] and the [Safeguards] give to each node.
var perNode = []string{"node-id", "advertise", "join", "expect", "bootstrap", "https", "sqs", "peer", "gossip", "keys", "gossip-keys", "sqs-keys", "tls", "peer-tls"}

// settingsFile is a parsed file of settings.
type settingsFile struct {
	textfile.Text
	settings []textfile.Setting
}

func parseSettings(text textfile.Text) (settingsFile, error) {
	documents, err := text.Settings()
	if err != nil {
		return settingsFile{}, InputError{err}
	}
	return settingsFile{text, slices.Concat(documents...)}, nil
}

// valueOf returns the text of a setting, as its flag would take it.
func (f settingsFile) valueOf(name string) (value string, found bool) {
	for _, s := range f.settings {
		if s.Name == name {
			value, _ = settings.FlagText(s.Value) // settings.FromFiles reports a value without a text.
			return value, true
		}
	}
	return "", false
}

func (f settingsFile) has(name, value string) bool {
	got, found := f.valueOf(name)
	return found && got == value
}

func (f settingsFile) errorAt(s textfile.Setting, format string, args ...any) error {
	return inputErrorf("%s:%d: %s", f.File, s.Line, fmt.Sprintf(format, args...))
}

// linesOf returns the range of lines that a setting takes, counted from 0. It ends before the comments of the next setting.
func (f settingsFile) linesOf(s textfile.Setting) (from, to int) {
	lines := f.lines()
	from, to = s.Line-1, len(lines)
	for _, other := range f.settings {
		if other.Line > s.Line {
			to = min(to, other.Line-1)
		}
	}
	for to > s.Line && betweenSettings.MatchString(lines[to-1]) {
		to--
	}
	return from, to
}

var betweenSettings = regexp.MustCompile(`^(#|---|\s*$)`)

func (f settingsFile) lines() []string { return slices.Collect(strings.Lines(string(f.Data))) }

// textOf returns a setting in a form that can follow those of another file. That is its own lines if they can stand alone.
func (f settingsFile) textOf(s textfile.Setting) (string, error) {
	from, to := f.linesOf(s)
	written := strings.TrimSuffix(strings.Join(f.lines()[from:to], ""), "\n") + "\n"
	alone, err := parseSettings(textfile.Text{Data: []byte(written)})
	value, _ := f.valueOf(s.Name)
	if err == nil && strings.HasPrefix(written, s.Name) && alone.has(s.Name, value) {
		return written, nil
	}
	line, err := yaml.Marshal(map[string]*yaml.Node{s.Name: {Kind: s.Value.Kind, Style: s.Value.Style, Value: s.Value.Value, Content: s.Value.Content}})
	return string(line), err
}

// planSettings returns the next content of the cluster's file of settings, once it is sure that every node accepts it.
// That file also takes over each setting that all existing nodes have in their own files, so that new nodes get it.
func (r Request) planSettings(before Layout, result *Result) (settingsFile, error) {
	shared, err := r.readSettings()
	if err != nil {
		return shared, err
	}
	var existing []settingsFile
	for _, n := range result.Nodes {
		own, err := r.ownSettings(n, before, result.Layout)
		if err != nil {
			return shared, err
		}
		if err := r.checkSettings(n, own, shared, result.Compose); err != nil {
			return shared, err
		}
		if before.has(n.Name) {
			existing = append(existing, own)
		}
	}
	text := strings.TrimSuffix(string(shared.Data), "\n") + "\n"
	for i, own := range existing {
		for _, s := range own.settings {
			value, _ := own.valueOf(s.Name)
			lacksIt := func(other settingsFile) bool { return !other.has(s.Name, value) }
			switch {
			case slices.Contains(perNode, s.Name), shared.has(s.Name, value):
			case slices.ContainsFunc(existing, lacksIt):
				result.Unshared = append(result.Unshared, s.Name)
			case i == 0:
				moved, err := own.textOf(s)
				if err != nil {
					return shared, err
				}
				text += moved
			}
		}
	}
	result.Unshared = slices.Compact(slices.Sorted(slices.Values(result.Unshared)))
	return parseSettings(textfile.Text{File: shared.File, Data: []byte(text)})
}

func (r Request) readSettings() (settingsFile, error) {
	path := filepath.Join(r.Dir, settingsFileName)
	text, err := textfile.Read(path)
	if errors.Is(err, fs.ErrNotExist) {
		return parseSettings(textfile.Text{File: path, Data: []byte(emptySettings)})
	}
	if err != nil {
		return settingsFile{}, err
	}
	return parseSettings(text)
}

// ownSettings returns a node's config.yaml without the copy of the cluster's settings. The other lines keep their numbers.
func (r Request) ownSettings(n Node, before, after Layout) (settingsFile, error) {
	path := filepath.Join(r.dirOf(n), configFile)
	if !before.has(n.Name) || !exists(path) {
		return parseSettings(textfile.Text{File: path, Data: []byte(after.config(n))})
	}
	text, err := textfile.Read(path)
	if err != nil {
		return settingsFile{}, err
	}
	text.Data = copiedSettings.ReplaceAllFunc(text.Data, func(copied []byte) []byte {
		return []byte(strings.Repeat("\n", strings.Count(string(copied), "\n")))
	})
	return parseSettings(text)
}

// checkSettings returns an error if a node would not start with these settings, or would ignore one of them.
func (r Request) checkSettings(n Node, own, shared settingsFile, compose Compose) error {
	for _, s := range shared.settings {
		if slices.Contains(perNode, s.Name) {
			return shared.errorAt(s, "each node has its own %s, which this command writes to its %s", s.Name, configFile)
		}
	}
	for _, f := range []settingsFile{shared, own} {
		for _, s := range f.settings {
			value, _ := f.valueOf(s.Name)
			if reason := overridden(s.Name, value, n, compose); reason != "" {
				return f.errorAt(s, "%s would have no effect, because %s", s.Name, reason)
			}
			if other, found := shared.valueOf(s.Name); found && other != value {
				return f.errorAt(s, "%s has another value for %s: keep only one of them", shared.File, s.Name)
			}
		}
	}
	config, err := settings.FromFiles(shared.Text, own.Text)
	if err != nil {
		return inputErrorf("%s would not start with %s and %s: %v", n.Name, shared.File, own.File, err)
	}
	return r.checkQueues(n, config.Queues)
}

// overridden returns why the systemd unit or the Compose file overrides a setting, or "" if it does not.
func overridden(name, value string, n Node, compose Compose) string {
	isPort := func(port string) bool { return value == ":"+port || value == net.JoinHostPort(n.Host, port) }
	switch {
	case name == "data" && compose.isUsed():
		return "the Compose file sets the data directory: use --compose-data"
	case name == "data":
		return "the systemd unit sets the data directory: remove the line, and see docs/operations/systemd.md#run-the-service"
	case !compose.isUsed():
	case name == "node-id" && value != n.Name, name == "peer" && !isPort(peerPort), name == "gossip" && !isPort(gossipPort):
		return "the Compose file sets it"
	}
	return ""
}

// checkQueues checks the queue files of a node, if they are among its prepared files.
func (r Request) checkQueues(n Node, queues string) error {
	if !filepath.IsLocal(queues) || !exists(r.dirOf(n)) {
		return nil
	}
	found, err := queuefile.ReadDirectory(filepath.Join(r.dirOf(n), queues))
	if err == nil && len(found.Mistakes) > 0 {
		err = found.Mistakes[0]
	}
	if err != nil {
		return inputErrorf("%s would not start with its queue files: %v", n.Name, err)
	}
	return nil
}

// writeSettings saves the cluster's settings, and copies them into each node's config.yaml.
func (r Request) writeSettings(shared settingsFile, layout Layout) error {
	if layout.IsForChart() {
		return nil // The pods take their settings from the chart's values.
	}
	saved, err := textfile.Read(shared.File)
	if err != nil || string(saved.Data) != string(shared.Data) {
		if err := durable.WriteFile(shared.File, shared.Data); err != nil {
			return err
		}
	}
	for _, n := range layout.Nodes {
		if err := shared.copyTo(filepath.Join(r.dirOf(n), configFile)); err != nil {
			return err
		}
	}
	return nil
}

// copyTo rewrites a config.yaml, if it exists, so that these settings appear only in the copy at its end.
func (f settingsFile) copyTo(path string) error {
	text, err := textfile.Read(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	own, err := parseSettings(textfile.Text{File: path, Data: copiedSettings.ReplaceAll(text.Data, nil)})
	if err != nil {
		return err
	}
	config, err := f.withCopy(own)
	if err != nil || config == string(text.Data) {
		return err
	}
	return durable.WriteFile(path, []byte(config))
}

func (f settingsFile) withCopy(own settingsFile) (string, error) {
	if len(f.settings) == 0 {
		return string(own.Data), nil
	}
	lines := own.lines()
	for _, s := range own.settings {
		if _, isShared := f.valueOf(s.Name); isShared {
			from, to := own.linesOf(s)
			clear(lines[from:to])
		}
	}
	config := strings.TrimSuffix(strings.Join(lines, ""), "\n") + "\n" + copyBegins
	for _, s := range f.settings {
		copied, err := f.textOf(s)
		if err != nil {
			return "", err
		}
		config += copied
	}
	return config + copyEnds, nil
}
