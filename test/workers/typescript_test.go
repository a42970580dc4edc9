package workers

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/testtool"
)

// typescriptKind builds the TypeScript package of the checkout at root, and returns its worker.
func typescriptKind(t testing.TB, root string) kind {
	build := exec.Command("make", "-C", root, "typescript")
	build.Env = testtool.Env(t, testtool.Node, testtool.NPM)
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("the TypeScript package could not be built: %v\n%s", err, out)
	}
	// Go's test cache tracks only the files that this process accesses.
	must(t, filepath.WalkDir(filepath.Join(root, "clients/typescript/src"), func(path string, _ fs.DirEntry, _ error) error {
		_, err := os.Stat(path)
		return err
	}))
	node, script := testtool.Need(t, testtool.Node), filepath.Join(root, "test/workers/testdata/worker.mjs")
	return kind{name: "typescript", command: func(queue string, flags []string) *exec.Cmd {
		return exec.Command(node, append([]string{script, queue}, flags...)...)
	}}
}
