package disks

import (
	"bytes"
	"errors"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/spoolraft/spoolraft/internal/disk/durable"
	"github.com/spoolraft/spoolraft/internal/disk/rawdisk"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

// TestMain runs the tests in a mount namespace, so that no mount or loop device outlives them.
func TestMain(m *testing.M) {
	const inside = "DISKS_TEST_NAMESPACE"
	if _, err := testtool.Find(testtool.Mount); err != nil || os.Getenv(inside) != "" {
		os.Exit(m.Run())
	}
	again := exec.Command(os.Args[0], os.Args[1:]...)
	again.Env, again.Stdout, again.Stderr = append(os.Environ(), inside+"=1"), os.Stdout, os.Stderr
	again.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
	if err := again.Run(); err != nil {
		log.Fatal(err)
	}
}

var fileSystems = map[string]testtool.Tool{"ext4": testtool.MkfsExt4, "xfs": testtool.MkfsXFS, "btrfs": testtool.MkfsBtrfs}

const (
	volumeBytes = 512 << 20
	blockBytes  = 4096

	// mkfs.ext4 puts the journal in the middle. A hole there would shut the file system down at the first failure.
	journalStart, journalBytes = volumeBytes / 2, 20 << 20
)

// volume is a thin volume: a sparse image in a pool of its own.
type volume struct {
	t                *testing.T
	pool, image, dir string
}

func newVolume(t *testing.T, kind, dir string, mkfsFlags ...string) *volume {
	pool := t.TempDir()
	v := &volume{t, pool, filepath.Join(pool, "image"), dir}
	v.run(testtool.Mount, "-t", "tmpfs", "-o", fmt.Sprint("size=", volumeBytes), "tmpfs", pool)
	t.Cleanup(func() {
		_ = syscall.Unmount(dir, syscall.MNT_DETACH) // A failed test may have left it unmounted.
		must(t, syscall.Unmount(pool, syscall.MNT_DETACH))
	})
	must(t, errors.Join(os.WriteFile(v.image, nil, 0o600), os.Truncate(v.image, volumeBytes), os.Mkdir(dir, 0o700)))
	v.run(fileSystems[kind], append(mkfsFlags, "-q", v.image)...)
	if kind == "ext4" {
		v.provision(journalStart, journalBytes)
	}
	v.mount()
	return v
}

// provision takes a part of the volume from the pool.
func (v *volume) provision(offset, bytes int64) {
	image, err := os.OpenFile(v.image, os.O_WRONLY, 0)
	must(v.t, err)
	defer image.Close()
	must(v.t, syscall.Fallocate(int(image.Fd()), 0, offset, bytes))
}

func (v *volume) run(tool testtool.Tool, args ...string) {
	v.t.Helper()
	if out, err := testtool.Command(v.t, tool, args...).CombinedOutput(); err != nil {
		v.t.Fatalf("%s: %v\n%s", tool.Name, err, out)
	}
}

func (v *volume) mount() { v.run(testtool.Mount, "-o", "loop", v.image, v.dir) }

// unmount retries, because a process that another test is starting briefly shares this one's open files.
func (v *volume) unmount() {
	await.UntilState(v.t, "the volume is unmounted", func() (bool, error) {
		err := syscall.Unmount(v.dir, 0)
		return err == nil, err
	})
}

// remount loses the page cache, as a reboot does.
func (v *volume) remount() { v.unmount(); v.mount() }

// exhaustPool makes the device fail each write to a new block, which the file system learns only at an fsync.
func (v *volume) exhaustPool() {
	await.UntilState(v.t, "the pool shrinks to what it holds", func() (bool, error) {
		var s syscall.Statfs_t
		must(v.t, syscall.Statfs(v.pool, &s))
		err := v.resizePool(int64(s.Blocks-s.Bfree) * s.Frsize)
		return err == nil, err
	})
}

func (v *volume) resizePool(bytes int64) error {
	return syscall.Mount("tmpfs", v.pool, "tmpfs", syscall.MS_REMOUNT, fmt.Sprint("size=", bytes))
}

// writable reports false if the file system has shut down.
func (v *volume) writable() bool {
	return durable.WriteFile(filepath.Join(v.dir, "foreign"), []byte("x")) == nil
}

// takeBytes gives all free space to a foreign file.
func (v *volume) takeBytes() {
	f, err := os.Create(filepath.Join(v.dir, "foreign"))
	must(v.t, err)
	defer f.Close()
	for at, step := int64(0), int64(volumeBytes); step >= blockBytes; step /= 2 {
		for syscall.Fallocate(int(f.Fd()), 0, at, step) == nil {
			at += step
		}
	}
}

// takeInodes creates foreign files until no more fit.
func (v *volume) takeInodes() {
	for {
		f, err := os.CreateTemp(v.dir, "foreign")
		if err != nil {
			return
		}
		f.Close()
	}
}

func (v *volume) files(pattern string) []string {
	paths, _ := filepath.Glob(filepath.Join(v.dir, pattern))
	return paths
}

// spoil changes a block of a file underneath Btrfs, whose checksum then makes reads of it fail with EIO.
func (v *volume) spoil(path string, offset int64) {
	block := make([]byte, blockBytes)
	n, _ := rawdisk.File(path).ReadAt(block, offset)
	image, err := os.OpenFile(v.image, os.O_RDWR, 0)
	must(v.t, err)
	defer image.Close()
	found := make([]byte, n)
	for at := int64(0); at < volumeBytes; at += blockBytes {
		if _, err := image.ReadAt(found, at); err != nil || !bytes.Equal(found, block[:n]) {
			continue
		}
		_, err = image.WriteAt([]byte{^block[0]}, at)
		must(v.t, err)
		rawdisk.Evict(path)
		if _, err := rawdisk.File(path).ReadAt(found, offset); errors.Is(err, syscall.EIO) {
			return
		}
		_, err = image.WriteAt(block[:1], at) // This was another copy of the block.
		must(v.t, err)
	}
	v.t.Fatalf("the image lacks the block of %s", path)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
