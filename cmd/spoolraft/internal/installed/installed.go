package installed

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/textfile"
)

const unitPath = "/etc/systemd/system/spoolraft.service"

// Node holds the settings of the installed node. A field is empty if it is unknown.
type Node struct{ ID, Data, LogStore string }

// Find reads the unit, its drop-in files, its environment files and the configuration file. It skips what it
// cannot read. As in install.sh, root is put before every path.
func Find(root string) Node {
	u := unit{root: root, variables: make(map[string]string)}
	dropIns, _ := filepath.Glob(u.path(unitPath) + ".d/*.conf")
	for _, path := range append([]string{u.path(unitPath)}, dropIns...) {
		u.read(path)
	}
	for _, path := range u.variableFiles {
		for name, value := range assignments(path) {
			u.variables[name] = unquote(value)
		}
	}
	config := settingsIn(u.path(u.setting("config", nil)))
	return Node{ID: u.setting("node-id", config), Data: u.path(u.setting("data", config)), LogStore: u.setting("log-store", config)}
}

// unit is what a systemd service says about how its node starts.
type unit struct {
	root, workDir, command string
	variables              map[string]string
	variableFiles          []string
}

func (u *unit) read(path string) {
	for name, value := range assignments(path) {
		switch name {
		case "WorkingDirectory":
			u.workDir = value
		case "ExecStart":
			u.command = value
		case "EnvironmentFile":
			u.variableFiles = append(u.variableFiles, u.path(strings.TrimPrefix(value, "-")))
		case "Environment":
			for _, word := range words(value) {
				variable, text, _ := strings.Cut(word, "=")
				u.variables[variable] = text
			}
		}
	}
}

// setting returns the value that the node gets from a flag, a variable or its configuration file.
func (u *unit) setting(name string, config map[string]string) string {
	var flag string
	args := words(u.command)
	for i, arg := range args {
		if value, ok := strings.CutPrefix(arg, "--"+name+"="); ok {
			flag = value
		} else if i > 0 && args[i-1] == "--"+name {
			flag = arg
		}
	}
	flag = os.Expand(flag, func(variable string) string { return u.variables[variable] })
	return cmp.Or(flag, u.variables["SPOOLRAFT_"+strings.ToUpper(strings.ReplaceAll(name, "-", "_"))], config[name])
}

// path returns where a path of the unit is on this machine.
func (u *unit) path(path string) string {
	if path == "" {
		return ""
	}
	if !filepath.IsAbs(path) {
		path = filepath.Join("/", u.workDir, path)
	}
	return u.root + strings.TrimPrefix(path, u.root)
}

// assignments yields the NAME=VALUE lines of a unit or an environment file.
func assignments(path string) func(yield func(name, value string) bool) {
	return func(yield func(name, value string) bool) {
		text, _ := os.ReadFile(path)
		for line := range strings.Lines(strings.ReplaceAll(string(text), "\\\n", " ")) {
			if name, value, ok := strings.Cut(line, "="); ok && !yield(strings.TrimSpace(name), strings.TrimSpace(value)) {
				return
			}
		}
	}
}

// words splits a line at the spaces outside quotes.
func words(line string) (all []string) {
	for _, word := range quotedWord.FindAllString(line, -1) {
		all = append(all, unquote(word))
	}
	return all
}

var (
	quotedWord = regexp.MustCompile(`(?:"[^"]*"|'[^']*'|\S)+`)
	unquote    = strings.NewReplacer(`"`, "", "'", "").Replace
)

func settingsIn(path string) map[string]string {
	settings := make(map[string]string)
	text, err := textfile.Read(path)
	if err != nil {
		return nil
	}
	if documents, _ := text.Settings(); len(documents) > 0 {
		for _, s := range documents[0] {
			settings[s.Name] = s.Value.Value
		}
	}
	return settings
}
