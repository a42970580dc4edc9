package operations

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/testtier"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

// project is an empty project in one language, as shell commands that create it and that use its installed client.
type project struct{ name, language, create, use string }

func npmProject(version string) project {
	return project{
		name:     "npm" + version,
		language: "TypeScript",
		create:   `npm install --prefix ../npm npm@` + version + `; PATH=$PWD/../npm/node_modules/.bin:$PATH; npm init --yes`,
		use:      `npm ci; node -e 'require("spoolraft").Client.name'`,
	}
}

var projects = []project{
	{"pip", "Python", `python3 -m venv venv; . venv/bin/activate`, `python -c 'from spoolraft import Client'`},
	npmProject("11"),
	npmProject("12"),
	{"go", "Go", `go mod init shop`, `echo 'package shop; import _ "github.com/spoolraft/spoolraft/client"' > shop.go; go mod tidy; go build`},
}

// TestClientsInstall runs the commands in the tables of the page on installation. Each gets its own clone of the
// last commit, because building a package changes files that other suites use.
func TestClientsInstall(t *testing.T) {
	testtier.Need(t, testtier.Nightly, "downloads and builds packages")
	env := testtool.Env(t, testtool.Python, testtool.Node, testtool.NPM)
	page := read(t, "docs/installation.md")
	for _, p := range projects {
		rows := regexp.MustCompile(`(?m)^\| \[?`+p.language+"[^|]*\\| `([^`]+)`").FindAllStringSubmatch(page, -1)
		if len(rows) != 2 {
			t.Fatalf("the page has %d commands for %s, want one for a clone and one for Git", len(rows), p.language)
		}
		for i, source := range []string{"clone", "git"} {
			t.Run(p.name+"/"+source, func(t *testing.T) {
				work := t.TempDir()
				clone := filepath.Join(work, "clone")
				script := `git clone -q "$CHECKOUT" "$REPO"; mkdir project; cd project` + "\n" +
					p.create + "\n" + rows[i][1] + " || exit\n" + p.use
				shell := exec.CommandContext(t.Context(), "bash", "-exc", script)
				shell.Dir = work
				shell.Env = append(env, "CHECKOUT="+checkout(t), "REPO="+clone, "GIT_URL=file://"+clone,
					"GIT_CONFIG_GLOBAL="+filepath.Join(work, "gitconfig"))
				if output, err := shell.CombinedOutput(); err != nil {
					t.Fatalf("%v\n%s", err, output)
				}
			})
		}
	}
}
