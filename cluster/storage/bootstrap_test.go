package storage

import (
	"context"
	"path/filepath"
	"strings"
	"testing"
)

func TestABootstrapRequestSaysThatNoNodeHasStarted(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := RequestBootstrap(ctx, t.TempDir()); err == nil || !strings.Contains(err.Error(), "no node has started") {
		t.Errorf("got %v", err)
	}
}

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
