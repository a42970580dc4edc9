package deploy

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// copyDir returns the directory for the saved copy of the node's data.
func (n *process) copyDir() string { return filepath.Join(filepath.Dir(n.dataDir), "copy") }

// Save implements Stored.
func (p *Process) Save(node string) error {
	n := p.node(node)
	return n.whileDown(func() error {
		if err := os.RemoveAll(n.copyDir()); err != nil {
			return err
		}
		if n.disk != nil {
			return n.disk.Export(n.copyDir())
		}
		return os.CopyFS(n.copyDir(), os.DirFS(n.dataDir))
	})
}

// PutBack implements Stored.
func (p *Process) PutBack(node string) error {
	n := p.node(node)
	if err := n.whileDown(n.wipe); err != nil {
		return err
	}
	n.upkeep.Lock()
	defer n.upkeep.Unlock()
	return errors.Join(os.CopyFS(n.dataDir, os.DirFS(n.copyDir())), syncAll(n.dataDir))
}

// syncAll fsyncs every file and directory under dir.
func syncAll(dir string) error {
	return filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		return errors.Join(f.Sync(), f.Close())
	})
}

// Clone implements Clonable. The clone has the original node's name, so the proxies that inject network
// faults treat its outgoing connections as the original's.
func (p *Process) Clone(node string) (ready func(context.Context) error, end func() error, err error) {
	n := p.node(node)
	dir := filepath.Join(p.opts.Dir, node, "clone")
	c := &process{
		cluster: p, name: node, dataDir: filepath.Join(dir, "data"), logPath: filepath.Join(dir, "log"), clockFile: n.clockFile,
	}
	if err := errors.Join(os.RemoveAll(dir), os.CopyFS(c.dataDir, os.DirFS(n.copyDir()))); err != nil {
		return nil, nil, err
	}
	for _, addr := range []*string{&c.addr.http, &c.addr.peer, &c.addr.gossip} {
		if *addr, err = freeAddress(); err != nil {
			return nil, nil, err
		}
	}
	c.addr.advertise = c.addr.peer
	return func(ctx context.Context) error { return readyAt(ctx, c.directURL()) }, c.close, c.start()
}
