package arch

import (
	"bytes"
	"cmp"
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/testtier"
)

// The server must build for macOS and Windows. Checking its types takes seconds, whereas compiling it takes minutes.
func TestOtherPlatforms(t *testing.T) {
	testtier.Need(t, testtier.All, "parses every dependency")
	for _, system := range []string{"darwin", "windows"} {
		t.Run(system, func(t *testing.T) {
			list := exec.Command("go", "list", "-deps", "-json", module+"/cmd/spoolraft")
			list.Env, list.Stderr = append(os.Environ(), "GOOS="+system, "CGO_ENABLED=0"), t.Output()
			out, err := list.Output()
			if err != nil {
				t.Fatal(err)
			}
			checked, positions := map[string]*types.Package{}, token.NewFileSet()
			for packages := json.NewDecoder(bytes.NewReader(out)); packages.More(); { // A package follows its imports.
				p := sourcePackage{checked: checked}
				if err := packages.Decode(&p); err != nil {
					t.Fatal(err)
				}
				if checked[p.ImportPath], err = p.check(positions); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

type sourcePackage struct {
	pkg
	ImportMap map[string]string
	checked   map[string]*types.Package
}

func (p *sourcePackage) Import(path string) (*types.Package, error) {
	return p.checked[cmp.Or(p.ImportMap[path], path)], nil
}

func (p *sourcePackage) check(positions *token.FileSet) (*types.Package, error) {
	if p.ImportPath == "unsafe" {
		return types.Unsafe, nil
	}
	var files []*ast.File
	for _, name := range p.GoFiles {
		file, err := parser.ParseFile(positions, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	config := types.Config{Importer: p, IgnoreFuncBodies: !strings.HasPrefix(p.ImportPath, module)}
	return config.Check(p.ImportPath, positions, files, nil)
}
