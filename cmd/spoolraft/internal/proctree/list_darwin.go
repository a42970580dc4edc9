package proctree

import "golang.org/x/sys/unix"

// zombie is SZOMB of sys/proc.h.
const zombie = 5

// list returns the running processes of a session.
func (table) list(session int) (all []process, ok bool) {
	entries, err := unix.SysctlKinfoProcSlice("kern.proc.all")
	for i := range entries {
		e := &entries[i]
		pid := int(e.Proc.P_pid)
		if pid == 0 || e.Proc.P_stat == zombie {
			continue
		}
		if id, err := unix.Getsid(pid); err == nil && (session == anySession || id == session) {
			all = append(all, process{pid: pid, name: unix.ByteSliceToString(e.Proc.P_comm[:]), parent: int(e.Eproc.Ppid), group: int(e.Eproc.Pgid), session: id})
		}
	}
	return all, err == nil
}
