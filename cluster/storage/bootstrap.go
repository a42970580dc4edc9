package storage

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// requestFile exists while an operator asks the node to bootstrap a cluster. The request is in the data
// directory so that, unlike a setting, it is lost together with the data.
const requestFile = "bootstrap"

// BootstrapRequested reports whether [RequestBootstrap] has been called since the directory was opened.
func (s *Directory) BootstrapRequested() bool { return Exists(filepath.Join(s.dir, requestFile)) }

// RequestBootstrap lets the node that runs on dir bootstrap a cluster, until ctx ends. It returns as soon as
// the node is in a cluster, which may be one that already existed.
func RequestBootstrap(ctx context.Context, dir string) (clusterID string, err error) {
	request := filepath.Join(dir, requestFile)
	defer os.Remove(request)
	for {
		id, err := readIdentity(dir)
		switch {
		case errors.Is(err, os.ErrNotExist):
			err = fmt.Errorf("no node has started on %s", dir)
		case err != nil:
			return "", err
		case id.ClusterID != "":
			return id.ClusterID, id.Ended(dir)
		default:
			// O_EXCL keeps root from following a symbolic link in another user's directory.
			if f, err := os.OpenFile(request, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600); err == nil {
				f.Close()
			} else if !errors.Is(err, os.ErrExist) {
				return "", err
			}
			err = errors.New("check that exactly --expect nodes are running and reach each other. The node's log says what it waited for")
		}
		select {
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			return "", err
		}
	}
}
