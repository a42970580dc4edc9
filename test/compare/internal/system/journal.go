package system

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
)

// mountJournals gives each node an ext4 file system of its own, because nodes that shared a journal would share its commits.
func (s *Site) mountJournals() error {
	for node := range Nodes {
		image, disk := s.path(node, ".img"), s.path(node, "")
		if err := os.Mkdir(disk, 0o700); err != nil {
			return err
		}
		// With lazy initialization, the kernel would write the tables during the measurement.
		if err := execute("mkfs.ext4", "-q", "-O", "has_journal", "-E", "lazy_itable_init=0,lazy_journal_init=0", image, "1G"); err != nil {
			return err
		}
		if err := execute("mount", "-o", "loop", image, disk); err != nil {
			return err
		}
		s.mounts = append(s.mounts, disk)
	}
	return nil
}

// unmountJournals also frees the loop devices.
func (s *Site) unmountJournals() (err error) {
	for _, disk := range s.mounts {
		err = errors.Join(err, execute("umount", disk))
	}
	return err
}

func execute(command ...string) error {
	if out, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
		return fmt.Errorf("%q failed: %w: %s", command, err, out)
	}
	return nil
}
