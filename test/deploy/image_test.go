package deploy

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// The .dockerignore file must not exclude any package that the binary needs.
func TestImageFromSource(t *testing.T) {
	list := exec.Command("go", "list", "-deps", "-f", "{{if .Module}}{{if .Module.Main}}{{.Dir}}{{end}}{{end}}", "./cmd/spoolraft")
	list.Dir = root
	out, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}
	ignore, err := os.ReadFile(filepath.Join(root, ".dockerignore"))
	if err != nil {
		t.Fatal(err)
	}
	let := map[string]bool{}
	for _, line := range regexp.MustCompile(`(?m)^!(.*)$`).FindAllStringSubmatch(string(ignore), -1) {
		let[line[1]] = true
	}
	top, err := filepath.Abs(root)
	if err != nil {
		t.Fatal(err)
	}
	for _, dir := range strings.Fields(string(out)) {
		path, err := filepath.Rel(top, dir)
		if err != nil {
			t.Fatal(err)
		}
		if folder, _, _ := strings.Cut(filepath.ToSlash(path), "/"); !let[folder] {
			t.Errorf("the image that is built inside lacks %s", path)
		}
	}
}
