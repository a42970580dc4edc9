package backlog

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/spoolraft/spoolraft/fsm"
)

// Files is the set of payload files that a snapshot refers to, and that must therefore be kept. Payload
// files hold the message payloads that were moved out of memory. Files implements [snapshot.Places], and
// is safe for concurrent use.
type Files struct {
	dir   string // the store's directory; if empty, Place finds only the files in the used map
	store *Store // nil in an offline tool

	mu    sync.Mutex
	found map[string]*file // the files that an earlier process left, by name
	used  map[string]*file
}

// Name implements snapshot.Places. It returns the name by which a snapshot refers to a payload file. It
// also records that the snapshot being written refers to the file, so that the file is kept.
func (f *Files) Name(of fsm.Place) string {
	x := of.(*file)
	name := filepath.Base(x.path)
	f.use(name, x)
	return name
}

func (f *Files) use(name string, x *file) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.used == nil {
		f.used = make(map[string]*file)
	}
	f.used[name] = x
}

// each visits the files that the snapshot refers to.
func (f *Files) each(visit func(*file)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, x := range f.used {
		visit(x)
	}
}

// Place returns the payload file with the given name, and adds it to the set of files in use. It
// implements snapshot.Places. A missing file is not an error, but its payloads cannot be read until they
// have been fetched from another node.
func (f *Files) Place(name string) (fsm.Place, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	x := cmp.Or(f.used[name], f.found[name])
	if x == nil {
		if f.dir == "" || !filepath.IsLocal(name) || filepath.Base(name) != name || name == "." {
			return nil, fmt.Errorf("%q is not a payload file of this node", name)
		}
		x = f.newFile(name, 0)
		x.partial.Store(true)
	}
	if f.used == nil {
		f.used = make(map[string]*file)
	}
	f.used[name] = x
	return x, nil
}

func (f *Files) newFile(name string, bytes int64) *file {
	path := filepath.Join(f.dir, name)
	if f.store == nil {
		return &file{path: path, bytes: bytes}
	}
	return f.store.file(path, bytes)
}

// DropUnused forgets the payload files that an earlier process left. A file that the restored snapshot
// refers to stays, because the state holds its handle. In a running node, the others are deleted from disk
// once their handles are garbage collected.
func (f *Files) DropUnused() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.found = nil
}

// Left returns the payload files that a stopped node has left in a store's directory. The returned set
// never deletes its files.
func Left(dir string) (*Files, error) { return find(dir, nil) }

func find(dir string, store *Store) (*Files, error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	f := &Files{dir: dir, store: store, found: make(map[string]*file)}
	for _, e := range entries {
		info, err := e.Info()
		if err != nil {
			return nil, err
		}
		if name, partial := strings.CutSuffix(e.Name(), partSuffix); f.found[name] == nil {
			f.found[name] = f.newFile(name, info.Size())
			f.found[name].partial.Store(partial)
		}
	}
	return f, nil
}
