package storage

import (
	"path/filepath"
	"testing"
)

func TestABootstrapRequestEndsWithItsProcess(t *testing.T) {
	s := &Directory{dir: t.TempDir()}
	for range 2 { // The second command finds the file of the first.
		request, err := createLocked(filepath.Join(s.dir, requestFile))
		noError(t, err)
		if !s.BootstrapRequested() {
			t.Error("the node overlooks the request")
		}
		request.Close()
		if s.BootstrapRequested() {
			t.Error("a killed command still permits a bootstrap")
		}
	}
}
