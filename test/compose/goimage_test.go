//go:build docker

package compose

import (
	"os"
	"path/filepath"
	"strings"
)

// importGoImage makes a stand-in for the golang image, so that the test needs no registry and no network. It holds
// this machine's toolchain, the modules as a proxy directory, and the packages that "make image" has compiled.
func (p *project) importGoImage(name string) {
	p.t.Helper()
	goroot, cache := p.mustRun("go", "env", "GOROOT"), p.mustRun("go", "env", "GOCACHE")
	proxy := filepath.Join(p.mustRun("go", "env", "GOMODCACHE"), "cache/download")
	var files []string
	for _, part := range []string{"VERSION", "go.env", "bin/go", "lib", "pkg", "src"} {
		files = append(files, filepath.Join(goroot, part))
	}
	files = append(files,
		p.mustRun("sh", "-c", `go mod download -json | sed -n 's/.*"Zip": "\(.*\)",/\1/p'`),
		p.mustRun("find", proxy, "-name", "*.mod", "-o", "-name", "*.info"))
	files = append(files, p.compiledPackages(cache)...)
	list := filepath.Join(p.t.TempDir(), "files")
	if err := os.WriteFile(list, []byte(strings.Join(files, "\n")), 0o600); err != nil {
		p.t.Fatal(err)
	}
	env := "ENV TMPDIR=/image GOPATH=/gopath PATH=" + goroot + "/bin GOCACHE=" + cache + " GOPROXY=file://" + proxy
	p.mustRun("bash", "-c", `set -o pipefail; tar -ch --exclude testdata --exclude '*_test.go' -T "$0" | docker import --change "$1" - "$2"`, list, env, name)
}

// compiledPackages returns the files of Go's build cache that hold the packages of the static server. If the
// cache's layout changes, the build in the container still works, but takes minutes.
func (p *project) compiledPackages(cache string) (files []string) {
	outputs := map[string]bool{}
	for line := range strings.Lines(p.mustRun("env", "CGO_ENABLED=0", "go", "list", "-trimpath", "-deps", "-export", "-f", "{{.Export}}", "./cmd/spoolraft")) {
		file := strings.TrimSpace(line)
		files, outputs[filepath.Base(file)] = append(files, file), true
	}
	entries, _ := filepath.Glob(filepath.Join(cache, "*", "*-a")) // The pattern is valid.
	for _, entry := range entries {
		text, _ := os.ReadFile(entry) // Go may have removed an old entry meanwhile.
		if fields := strings.Fields(string(text)); len(fields) > 2 && outputs[fields[2]+"-d"] {
			files = append(files, entry)
		}
	}
	return files
}
