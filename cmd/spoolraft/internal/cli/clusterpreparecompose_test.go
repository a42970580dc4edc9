package cli

import (
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
)

const threeMachines = "prod n1=10.0.0.1 n2=10.0.0.2 N.3=fd00::3"

type composeFile struct {
	Name     string
	Services map[string]struct {
		Image       string
		Environment map[string]string
		Labels      map[string]string
		Volumes     []any
		MemLimit    int64 `yaml:"mem_limit"`
	}
	Volumes map[string]any
}

func composeFileOf(t *testing.T, node string) (file composeFile) {
	t.Helper()
	if err := yaml.Unmarshal([]byte(allFiles(t)["prod/compose/"+node+"/compose.yaml"]), &file); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestPrepareForComposeHasProductionDefaults(t *testing.T) {
	inEmptyHome(t)
	prepares(t, threeMachines+" --compose spoolraft:1", exit.Done, "")
	file := composeFileOf(t, "N.3")
	node := file.Services["node"]
	if file.Name != "spoolraft-n-3" || node.Image != "spoolraft:1" || node.MemLimit != 1<<30 || len(file.Services) != 1 || len(file.Volumes) != 1 {
		t.Errorf("the file is %+v", file)
	}
	if node.Environment["SPOOLRAFT_PEER"] != "[fd00::3]:7000" || node.Environment["SPOOLRAFT_GOSSIP"] != "[fd00::3]:7946" {
		t.Errorf("the environment is %v", node.Environment)
	}
	config := allFiles(t)["prod/compose/n1/private/node/config.yaml"]
	if !strings.Contains(config, "\nbootstrap: manual\n") || !strings.Contains(config, "\ntls: api\n") {
		t.Errorf("a safeguard is missing:\n%s", config)
	}
}

func TestPrepareKeepsComposeOptions(t *testing.T) {
	inEmptyHome(t)
	prepares(t, threeMachines, exit.Done, "")
	for path := range allFiles(t) {
		if strings.Contains(path, "compose") {
			t.Errorf("%s was written without --compose", path)
		}
	}
	if changed := prepares(t, "prod --compose spoolraft:1 --compose-memory 3GiB --compose-data /srv/data/ --compose-backups /b", exit.Done, ""); len(changed) > 0 {
		t.Errorf("adding Compose files changed %q", changed)
	}
	prepares(t, "prod n4=10.0.0.4 --compose registry.example.com:5000/spoolraft:2", exit.Done, "-o 65532 -g 65532 /srv/data/NAME")
	for _, name := range []string{"n1", "n4"} {
		file := composeFileOf(t, name)
		node := file.Services["node"]
		hasDirectory := slices.Contains(node.Volumes, any("/srv/data/"+name+":/data"))
		if node.MemLimit != 3<<30 || !hasDirectory || len(file.Volumes) > 0 || file.Services["backup"].Image != "registry.example.com:5000/spoolraft:2" {
			t.Errorf("the file of %s is %+v", name, file)
		}
	}
	if changed := prepares(t, "prod", exit.Done, ""); len(changed) > 0 {
		t.Errorf("a repeat changed %q", changed)
	}
}

func TestPrepareWarnsWhenNodesLeaveTheirData(t *testing.T) {
	type step struct {
		line  string
		warns bool
	}
	for _, steps := range [][]step{
		{{threeMachines, false}, {"prod --renew", false}, {"prod --compose s:1", true}, {"prod --compose s:2", false}, {"prod --compose-data /a", true}},
		{{threeMachines + " --compose s --compose-data /a", false}, {"prod --compose-data /a/ --compose-backups /b", false}, {"prod --compose-data /c", true}, {"prod", false}},
	} {
		inEmptyHome(t)
		for _, s := range steps {
			got := runAlone("", strings.Fields("cluster prepare "+s.line))
			if warns := strings.Contains(got.stderr, "a node starts empty"); got.code != exit.Done || warns != s.warns {
				t.Errorf("%s: %+v, want a warning: %v", s.line, got, s.warns)
			}
		}
	}
}

// After every kind of run, a project holds the node's current files. The container's user can read them, and
// a directory that only its owner may enter lies above each of them.
func TestComposeProjectsFollowTheNodes(t *testing.T) {
	inEmptyHome(t)
	prepares(t, threeMachines+" --compose spoolraft:1 --compose-backups /b", exit.Done, "")
	for _, path := range []string{"prod/compose/n1/compose.override.yaml", "prod/compose/n1/private/node/stale", "prod/nodes/n1/added"} {
		if err := os.WriteFile(path, []byte("text"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, line := range []string{"", "--renew", "--new-keys", "n4=10.0.0.4", "--remove n2", "--new-ca add", "--new-ca use", "--new-ca finish"} {
		before := composeFileOf(t, "n1").Services["backup"].Labels["spoolraft.trusted"]
		prepares(t, "prod "+line, exit.Done, "")
		restartsBackups := composeFileOf(t, "n1").Services["backup"].Labels["spoolraft.trusted"] != before
		if restartsBackups != strings.Contains(line, "--new-ca") {
			t.Errorf("%q restarts the backups: %v", line, restartsBackups)
		}
		files := allFiles(t)
		for path, text := range files {
			parts := strings.SplitN(path, "/", 4)
			isNodeFile := strings.HasPrefix(path, "prod/nodes/") && parts[3] != ".issued" && parts[3] != "backup.env"
			if isNodeFile && !strings.HasSuffix(files["prod/compose/"+parts[2]+"/private/node/"+parts[3]], text) {
				t.Errorf("after %q, the copy of %s differs", line, path)
			}
			isCopy := strings.Contains(path, "/private/node/")
			if _, hasOriginal := files[strings.NewReplacer("/compose/", "/nodes/", "/private/node/", "/").Replace(path)]; isCopy && !hasOriginal {
				t.Errorf("after %q, %s has no original", line, path)
			}
		}
		if files["prod/compose/n1/compose.override.yaml"] != "text" {
			t.Errorf("%q changed the operator's file", line)
		}
		checkProjectModes(t, "prod/compose/n1")
	}
}

func checkProjectModes(t *testing.T, project string) {
	t.Helper()
	if runtime.GOOS == "windows" {
		return
	}
	err := filepath.Walk(project, func(path string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		forOthers := fs.FileMode(0)
		switch isMounted := strings.Contains(path, "/private/"); {
		case isMounted && info.IsDir():
			forOthers = 0o055
		case isMounted:
			forOthers = 0o044
		}
		if info.Mode()&0o077 != forOthers {
			t.Errorf("%s has the mode %v", path, info.Mode())
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestPrepareRejectsBadComposeOptions(t *testing.T) {
	inEmptyHome(t)
	for line, want := range map[string]string{
		"prod --compose n1=10.0.0.1 n2=10.0.0.2":                               "needs the name of an image",
		"prod n1=10.0.0.1 --compose --renew":                                   "needs the name of an image",
		"prod n1=10.0.0.1 --compose=":                                          "must not be empty",
		"prod n1=10.0.0.1 --compose-data /srv":                                 "add --compose IMAGE",
		"prod n1=a.example.com --compose s":                                    "write n1=ADDRESS",
		"prod n1=10.0.0.1 --compose s --compose-memory 2":                      "at least 128MiB",
		"prod n1=10.0.0.1 --compose s --compose-memory 2g":                     "GiB",
		"prod n1=10.0.0.1 --compose s --compose-data srv":                      "absolute path",
		"prod n1=10.0.0.1 --compose s --compose-data /":                        "absolute path",
		"prod n1=10.0.0.1 --compose s --compose-backups /a/$b":                 "absolute path",
		"prod n1=10.0.0.1 --compose s --compose-data /a --compose-backups /a/": "different directories",
	} {
		prepares(t, line, exit.Usage, want)
	}
}
