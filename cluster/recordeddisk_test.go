package cluster

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

// recordedDisk is an in-memory FUSE file system that records every operation. It also sees
// Bolt's writes, which no hook in this process can intercept.
type recordedDisk struct {
	mu    sync.Mutex
	files []*diskFile // indexed by file number; the first is the root
	ops   []diskOp
}

// diskFile is a file or a directory.
type diskFile struct {
	names map[string]int // a directory's entries, as file numbers by name
	data  []byte
}

type diskOp struct {
	kind  opKind
	file  int    // the file that is written, resized, fsynced or linked
	at    int    // the offset of a write, the new size of a resize, or the number of operations recorded before an fsync
	data  []byte // the bytes of a write
	names [2]diskName
}

type opKind int

const (
	opWrite opKind = iota
	opResize
	opFlush
	opLink   // links the file under names[0]
	opUnlink // removes names[0]
	opRename // renames names[0] to names[1]
)

type diskName struct {
	dir  int
	name string
}

// apply performs the operation on files, which must have an element for every file number.
func (o *diskOp) apply(files []*diskFile) {
	f := files[o.file]
	switch o.kind {
	case opWrite:
		f.resize(max(len(f.data), o.at+len(o.data)))
		copy(f.data[o.at:], o.data)
	case opResize:
		f.resize(o.at)
	case opLink:
		files[o.names[0].dir].names[o.names[0].name] = o.file
	case opUnlink:
		delete(files[o.names[0].dir].names, o.names[0].name)
	case opRename:
		delete(files[o.names[0].dir].names, o.names[0].name)
		files[o.names[1].dir].names[o.names[1].name] = o.file
	}
}

func (f *diskFile) resize(size int) {
	if size <= len(f.data) {
		clear(f.data[size:])
		f.data = f.data[:size]
		return
	}
	f.data = slices.Grow(f.data, size-len(f.data))[:size]
}

// mountRecorded mounts an empty disk.
func mountRecorded(t *testing.T, dir string) *recordedDisk {
	t.Helper()
	d := &recordedDisk{files: []*diskFile{{names: map[string]int{}}}}
	testtool.Need(t, testtool.FUSE)
	if !storage.BoltLocked {
		t.Skip("no disk can be recorded here: files can't be locked into memory")
	}
	long := time.Hour
	server, err := fs.Mount(dir, &recordedNode{disk: d}, &fs.Options{
		MountOptions: fuse.MountOptions{DirectMount: true, FsName: "recorded", Name: "recorded", MaxWrite: 128 << 10, ExplicitDataCacheControl: true, DisableXAttrs: true},
		EntryTimeout: &long, AttrTimeout: &long, // Caching is safe, because all changes go through the kernel.
	})
	if err != nil {
		t.Skip("no disk can be recorded here: ", err)
	}
	t.Cleanup(func() {
		if err := server.Unmount(); err != nil {
			t.Error(err)
		}
	})
	return d
}

// done returns the number of operations so far.
func (d *recordedDisk) done() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.ops)
}

func (d *recordedDisk) do(o diskOp) {
	o.apply(d.files)
	d.ops = append(d.ops, o)
}

// recordedNode exposes a file of a [recordedDisk] to the kernel through FUSE.
type recordedNode struct {
	fs.Inode
	disk *recordedDisk
	file int
}

func (n *recordedNode) own() *diskFile { return n.disk.files[n.file] }

func (n *recordedNode) child(ctx context.Context, file int, out *fuse.EntryOut) *fs.Inode {
	c := &recordedNode{disk: n.disk, file: file}
	c.attr(&out.Attr)
	return n.NewInode(ctx, c, fs.StableAttr{Mode: out.Mode & syscall.S_IFMT, Ino: uint64(file) + 1})
}

func (n *recordedNode) attr(out *fuse.Attr) {
	out.Ino, out.Nlink, out.Mode, out.Size = uint64(n.file)+1, 1, syscall.S_IFREG|0o600, uint64(len(n.own().data))
	if n.own().names != nil {
		out.Mode = syscall.S_IFDIR | 0o700
	}
}

func (n *recordedNode) Lookup(ctx context.Context, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	n.disk.mu.Lock()
	defer n.disk.mu.Unlock()
	file, ok := n.own().names[name]
	if !ok {
		return nil, syscall.ENOENT
	}
	return n.child(ctx, file, out), 0
}

func (n *recordedNode) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	n.disk.mu.Lock()
	defer n.disk.mu.Unlock()
	n.attr(&out.Attr)
	return 0
}

func (n *recordedNode) Setattr(_ context.Context, _ fs.FileHandle, in *fuse.SetAttrIn, out *fuse.AttrOut) syscall.Errno {
	n.disk.mu.Lock()
	defer n.disk.mu.Unlock()
	if size, ok := in.GetSize(); ok {
		n.disk.do(diskOp{kind: opResize, file: n.file, at: int(size)})
	}
	n.attr(&out.Attr)
	return 0
}

func (n *recordedNode) Open(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	return nil, fuse.FOPEN_KEEP_CACHE, 0
}

func (n *recordedNode) Create(ctx context.Context, name string, _, _ uint32, out *fuse.EntryOut) (*fs.Inode, fs.FileHandle, uint32, syscall.Errno) {
	return n.make(ctx, name, &diskFile{}, out), nil, fuse.FOPEN_KEEP_CACHE, 0
}

func (n *recordedNode) Mkdir(ctx context.Context, name string, _ uint32, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	return n.make(ctx, name, &diskFile{names: map[string]int{}}, out), 0
}

func (n *recordedNode) make(ctx context.Context, name string, f *diskFile, out *fuse.EntryOut) *fs.Inode {
	n.disk.mu.Lock()
	defer n.disk.mu.Unlock()
	file := len(n.disk.files)
	n.disk.files = append(n.disk.files, f)
	n.disk.do(diskOp{kind: opLink, file: file, names: [2]diskName{{n.file, name}}})
	return n.child(ctx, file, out)
}

func (n *recordedNode) Unlink(_ context.Context, name string) syscall.Errno {
	n.disk.mu.Lock()
	defer n.disk.mu.Unlock()
	n.disk.do(diskOp{kind: opUnlink, file: n.own().names[name], names: [2]diskName{{n.file, name}}})
	return 0
}

func (n *recordedNode) Rmdir(ctx context.Context, name string) syscall.Errno {
	n.disk.mu.Lock()
	full := len(n.disk.files[n.own().names[name]].names) > 0
	n.disk.mu.Unlock()
	if full {
		return syscall.ENOTEMPTY
	}
	return n.Unlink(ctx, name)
}

func (n *recordedNode) Rename(_ context.Context, name string, to fs.InodeEmbedder, newName string, _ uint32) syscall.Errno {
	n.disk.mu.Lock()
	defer n.disk.mu.Unlock()
	n.disk.do(diskOp{kind: opRename, file: n.own().names[name], names: [2]diskName{{n.file, name}, {to.(*recordedNode).file, newName}}})
	return 0
}

func (n *recordedNode) Readdir(context.Context) (fs.DirStream, syscall.Errno) {
	n.disk.mu.Lock()
	defer n.disk.mu.Unlock()
	var list []fuse.DirEntry
	for _, name := range slices.Sorted(maps.Keys(n.own().names)) {
		c := recordedNode{disk: n.disk, file: n.own().names[name]}
		var attr fuse.Attr
		c.attr(&attr)
		list = append(list, fuse.DirEntry{Name: name, Ino: attr.Ino, Mode: attr.Mode})
	}
	return fs.NewListDirStream(list), 0
}

func (n *recordedNode) Read(_ context.Context, _ fs.FileHandle, to []byte, at int64) (fuse.ReadResult, syscall.Errno) {
	n.disk.mu.Lock()
	defer n.disk.mu.Unlock()
	data := n.own().data
	return fuse.ReadResultData(to[:copy(to, data[min(int(at), len(data)):])]), 0
}

func (n *recordedNode) Write(_ context.Context, _ fs.FileHandle, data []byte, at int64) (uint32, syscall.Errno) {
	n.disk.mu.Lock()
	defer n.disk.mu.Unlock()
	n.disk.do(diskOp{kind: opWrite, file: n.file, at: int(at), data: bytes.Clone(data)})
	return uint32(len(data)), 0
}

func (n *recordedNode) Allocate(_ context.Context, _ fs.FileHandle, at, size uint64, _ uint32) syscall.Errno {
	n.disk.mu.Lock()
	defer n.disk.mu.Unlock()
	if end := int(at + size); end > len(n.own().data) {
		n.disk.do(diskOp{kind: opResize, file: n.file, at: end})
	}
	return 0
}

func (n *recordedNode) Fsync(context.Context, fs.FileHandle, uint32) syscall.Errno {
	n.disk.mu.Lock()
	defer n.disk.mu.Unlock()
	n.disk.do(diskOp{kind: opFlush, file: n.file, at: len(n.disk.ops)})
	return 0
}

func (n *recordedNode) Statfs(_ context.Context, out *fuse.StatfsOut) syscall.Errno {
	out.Bsize, out.Frsize, out.NameLen, out.Blocks, out.Bfree, out.Bavail = 4096, 4096, 255, 1<<28, 1<<28, 1<<28
	return 0
}
