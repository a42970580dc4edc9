package deploy

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/jepsen/internal/fusefs"
	"github.com/spoolraft/spoolraft/test/support/dice"
)

// mountDisk mounts the disk on the node's data directory. It mounts on the thread that starts all node
// processes, so that none can start meanwhile. go-fuse opens a file without O_CLOEXEC during the mount,
// and a child process would inherit that file and keep the disk busy.
func (n *process) mountDisk() error {
	return onStarterThread(func() (err error) {
		if n.mount, err = n.disk.Mount(n.dataDir); err != nil {
			return fmt.Errorf("disk of %s: %w", n.name, err)
		}
		return nil
	})
}

// whileDown kills the node and calls f, which may modify its data. The node cannot be started
// during the call, and stays down afterwards.
func (n *process) whileDown(f func() error) error {
	n.upkeep.Lock()
	defer n.upkeep.Unlock()
	if err := n.kill(); err != nil {
		return err
	}
	return n.whileUnmounted(f)
}

// whileUnmounted calls f with the node's disk unmounted, and then mounts it again, which clears
// the kernel's caches. The node must be down.
func (n *process) whileUnmounted(f func() error) error {
	if n.mount == nil {
		return f()
	}
	if err := n.mount.Unmount(); err != nil {
		return fmt.Errorf("disk of %s: %w", n.name, err)
	}
	n.mount = nil
	return errors.Join(f(), n.mountDisk())
}

// HasDisks implements Disked.
func (p *Process) HasDisks() error {
	if !p.opts.Disks {
		return errors.New("the cluster was started without disks that can fail")
	}
	return nil
}

// PowerLoss implements Disked. It kills all processes before it discards data on any disk, so
// that no node can react to another node's loss.
func (p *Process) PowerLoss(nodes []string, keep float64, d dice.Dice) error {
	nodes = slices.Sorted(slices.Values(nodes)) // A fixed lock order prevents deadlocks.
	var errs []error
	for _, name := range nodes {
		p.node(name).upkeep.Lock()
		defer p.node(name).upkeep.Unlock()
	}
	for _, name := range nodes {
		p.node(name).signalKill()
		// Abandon the node's pending fsyncs now. Otherwise a slow fsync could complete while the next loop waits
		// for another node to exit.
		p.node(name).disk.AbandonSyncs()
	}
	for _, name := range nodes {
		errs = append(errs, p.node(name).kill())
	}
	for _, name := range nodes {
		n := p.node(name)
		errs = append(errs, n.whileUnmounted(func() error {
			n.disk.PowerLoss(keep, d)
			return nil
		}))
	}
	return errors.Join(errs...)
}

// HangSyncs implements Disked.
func (p *Process) HangSyncs(node string, hung bool) error {
	if hung {
		p.node(node).disk.HangSyncs()
	} else {
		p.node(node).disk.ResumeSyncs()
	}
	return nil
}

// HangAt implements Disked.
func (p *Process) HangAt(node, file string) (reached <-chan struct{}) {
	return p.node(node).disk.HangAt(file)
}

// BreakSyncs implements Disked.
func (p *Process) BreakSyncs(node string, broken bool) error {
	p.node(node).disk.BreakSyncs(broken)
	return nil
}

// LeaveFree implements Disked.
func (p *Process) LeaveFree(node string, bytes int64) error {
	p.node(node).disk.LeaveFree(bytes)
	return nil
}

// payloadDir is the subdirectory of a node's data directory for the payloads that do not fit in memory.
const payloadDir = "backlog/"

// RotPayloads implements Disked.
func (p *Process) RotPayloads(node string, choose func(content []byte) []fusefs.Flip) (flipped int, err error) {
	n := p.node(node)
	n.upkeep.Lock()
	defer n.upkeep.Unlock()
	if n.mount == nil {
		return 0, nil // The node was removed permanently.
	}
	for _, file := range n.disk.Files() {
		if !strings.HasPrefix(file, payloadDir) {
			continue
		}
		flips, err := n.mount.Rot(file, choose)
		if flipped += flips; err != nil && !errors.Is(err, fs.ErrNotExist) { // The node may have deleted the file.
			return flipped, err
		}
	}
	return flipped, nil
}

// SetClock implements Clocked.
func (p *Process) SetClock(node string, offset time.Duration) error {
	n := p.node(node)
	next := n.clockFile + ".next"
	if err := os.WriteFile(next, []byte(strconv.FormatInt(offset.Milliseconds(), 10)+"\n"), 0o644); err != nil {
		return fmt.Errorf("clock of %s: %w", node, err)
	}
	if err := os.Rename(next, n.clockFile); err != nil {
		return fmt.Errorf("clock of %s: %w", node, err)
	}
	return nil
}

// Wipe implements Stored.
func (p *Process) Wipe(node string) error {
	n := p.node(node)
	return n.whileDown(n.wipe)
}

// wipe empties the data directory of a node that is down.
func (n *process) wipe() error {
	if n.disk != nil {
		n.disk.Wipe()
		return nil
	}
	if err := os.RemoveAll(n.dataDir); err != nil {
		return err
	}
	return os.MkdirAll(n.dataDir, 0o755)
}

// FlipBit implements Stored. It ignores the trailing zero bytes of a file, because preallocated
// space holds no data.
func (p *Process) FlipBit(node string, path *regexp.Regexp, d dice.Dice) (where string, err error) {
	n := p.node(node)
	err = n.whileDown(func() error {
		files, err := n.files()
		if err != nil {
			return err
		}
		files = slices.DeleteFunc(files, func(f string) bool { return !path.MatchString(f) })
		if len(files) == 0 {
			return ErrNoMatch
		}
		file := dice.Pick(d, files)
		content, err := n.readFile(file)
		if err != nil {
			return err
		}
		used := len(content)
		for used > 0 && content[used-1] == 0 {
			used--
		}
		if used == 0 {
			return ErrNoMatch
		}
		at, bit := d.IntN(used), d.IntN(8)
		where = fmt.Sprintf("%s byte %d of %d, bit %d", file, at, used, bit)
		return n.writeFile(file, []byte{content[at] ^ 1<<bit}, int64(at))
	})
	return where, err
}

// files lists the data directory's regular files in lexical order.
func (n *process) files() ([]string, error) {
	if n.disk != nil {
		return n.disk.Files(), nil
	}
	var files []string
	err := fs.WalkDir(os.DirFS(n.dataDir), ".", func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() {
			files = append(files, path)
		}
		return err
	})
	return files, err
}

func (n *process) readFile(path string) ([]byte, error) {
	if n.disk != nil {
		return n.disk.ReadFile(path)
	}
	return os.ReadFile(filepath.Join(n.dataDir, path))
}

func (n *process) writeFile(path string, data []byte, off int64) error {
	if n.disk != nil {
		return n.disk.WriteFile(path, data, off)
	}
	f, err := os.OpenFile(filepath.Join(n.dataDir, path), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(data, off)
	return errors.Join(err, f.Close())
}

// Move implements Movable.
func (p *Process) Move(node string) error {
	n := p.node(node)
	return n.whileDown(n.newAddresses)
}
