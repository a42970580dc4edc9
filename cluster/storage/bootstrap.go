package storage

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/spoolraft/spoolraft/internal/disk/durable"
	"github.com/spoolraft/spoolraft/internal/sleep"
)

// requestFile is locked while an operator asks the node to bootstrap a cluster. Unlike a setting or a mere
// file, the request thus ends with the command, even if that is killed.
const requestFile = "bootstrap"

// BootstrapRequested reports whether [RequestBootstrap] is waiting on the directory.
func (s *Directory) BootstrapRequested() bool { return isLocked(filepath.Join(s.dir, requestFile)) }

func isLocked(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	return errors.Is(durable.Lock(f, true), durable.ErrLocked)
}

// createLocked replaces the file at path with a locked one, which the node's user can open.
func createLocked(path string) (*os.File, error) {
	os.Remove(path)
	// O_EXCL keeps root from following a symbolic link in another user's directory.
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, err
	}
	f.Chmod(0o644) // This overrides the umask. It may fail on a file system without permissions.
	return f, durable.Lock(f, false)
}

// RequestBootstrap lets the node that runs on dir bootstrap a cluster, until ctx ends. It returns as soon as
// the node is in a cluster, which may be one that already existed. A restored node takes the request as the
// permission to stop waiting for nodes that no longer answer.
func RequestBootstrap(ctx context.Context, dir string) (clusterID string, err error) {
	request := bootstrapRequest{path: filepath.Join(dir, requestFile)}
	defer request.withdraw()
	for {
		id, err := readIdentity(dir)
		started := !errors.Is(err, os.ErrNotExist)
		if started && err != nil {
			return "", err
		}
		if started {
			ended := id.Ended(dir)
			isWaiting := id.ClusterID == "" || id.Unstarted && ended == nil
			if !isWaiting {
				return id.ClusterID, ended
			}
			if err := request.make(); err != nil {
				return "", err
			}
		}
		if !sleep.For(ctx, 100*time.Millisecond) {
			return "", whyNoCluster(dir, id)
		}
	}
}

// whyNoCluster explains a timeout. The identity is nil if no node has started.
func whyNoCluster(dir string, id *Identity) error {
	switch {
	case id == nil:
		return fmt.Errorf("no node has started on %s", dir)
	case id.Unstarted:
		return errors.New("check that this restored node is running, and that no node of another cluster is. The node's log names them")
	}
	return errors.New("check that exactly --expect nodes are running and reach each other. The node's log says what it waited for")
}

// bootstrapRequest is one command's lock on [requestFile].
type bootstrapRequest struct {
	path string
	file *os.File
}

// make locks the file, unless it is locked. If another command or the node's check gets in the way, that is no error,
// because the caller tries again.
func (r *bootstrapRequest) make() (err error) {
	if isLocked(r.path) {
		return nil
	}
	r.file.Close()
	r.file, err = createLocked(r.path)
	if errors.Is(err, os.ErrExist) || errors.Is(err, durable.ErrLocked) {
		return nil
	}
	return err
}

func (r *bootstrapRequest) withdraw() {
	r.file.Close()
	os.Remove(r.path)
}
