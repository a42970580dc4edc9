//go:build !windows

package proctree

import (
	"os/exec"
	"slices"
	"syscall"
)

// system is a tree on Unix.
type system struct {
	table
	leader   int          // the command's pid, which is also its group and its session
	sessions map[int]bool // that the command and its descendants are known to have started
}

func (s *system) start(cmd *exec.Cmd) error {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := s.table.start(cmd); err != nil {
		return err
	}
	s.leader = cmd.Process.Pid
	s.sessions = map[int]bool{s.leader: true}
	return nil
}

// Close releases the tree's resources.
func (*system) Close() {}

// members lists the command's session.
func (s *system) members() []process {
	all, ok := s.list(s.leader)
	if !ok {
		return s.group()
	}
	return all
}

// descendants lists the command's session and the daemons that have left it.
func (s *system) descendants() []process {
	all, ok := s.list(anySession)
	if !ok {
		return s.group()
	}
	ours := map[int]bool{}
	add := func(p process) {
		ours[p.pid] = true
		if p.session == p.pid {
			s.sessions[p.session] = true
		}
	}
	for _, p := range all {
		if s.sessions[p.session] || s.hasMark(p.pid) {
			add(p)
		}
	}
	for again := true; again; {
		again = false
		for _, p := range all {
			if !ours[p.pid] && (ours[p.parent] || s.sessions[p.session]) {
				add(p)
				again = true
			}
		}
	}
	return slices.DeleteFunc(all, func(p process) bool { return !ours[p.pid] })
}

// anySession selects all processes in a listing.
const anySession = 0

// group stands in for a listing on a system that has none. A negative pid names a process group.
func (s *system) group() []process {
	if syscall.Kill(-s.leader, 0) != nil {
		return nil
	}
	return []process{{pid: -s.leader, name: "group", group: s.leader}}
}

// signalAll signals the command's group in one step, so that a script cannot continue after
// its current step has ended, and then the other processes.
func (s *system) signalAll(all []process, kill bool) {
	s.signalEach([]process{{pid: -s.leader}}, kill)
	s.signalEach(slices.DeleteFunc(slices.Clone(all), func(p process) bool { return p.group == s.leader }), kill)
}

func (*system) signalEach(all []process, kill bool) {
	signal := syscall.SIGTERM
	if kill {
		signal = syscall.SIGKILL
	}
	for _, p := range all {
		_ = syscall.Kill(p.pid, signal) // the next listing shows whether it worked
	}
}
