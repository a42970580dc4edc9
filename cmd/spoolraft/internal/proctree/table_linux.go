package proctree

import (
	"bytes"
	"crypto/rand"
	"io/fs"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// table reads the process table from /proc.
type table struct {
	mark    string      // an environment entry that the command's descendants inherit; it identifies them after their parents exit
	started int         // when the command started, in clock ticks since boot
	input   fs.FileInfo // the command's standard input
}

// start starts the command. The kernel kills the command when the calling thread exits, and therefore also
// when this process is killed.
func (t *table) start(cmd *exec.Cmd) error {
	t.mark = "SPOOLER_RUN_ID=" + rand.Text()
	cmd.Env = append(cmd.Environ(), t.mark)
	cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL
	if f, ok := cmd.Stdin.(*os.File); ok {
		t.input, _ = f.Stat() // The file is open, so Stat cannot fail.
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	if procIsOurs() {
		_, t.started, _ = readStat(cmd.Process.Pid)
	}
	return nil
}

// procIsOurs reports whether /proc exists and belongs to this process's PID namespace.
var procIsOurs = sync.OnceValue(func() bool {
	self, _ := os.Readlink("/proc/self")
	return self == strconv.Itoa(os.Getpid())
})

// list returns the running processes of a Unix session, or of all sessions if the argument is anySession.
// It omits processes that are older than the command that [table.start] started.
func (t *table) list(session int) (all []process, ok bool) {
	if !procIsOurs() && namespace("self") == "" {
		return nil, false
	}
	dir, err := os.Open("/proc")
	if err != nil {
		return nil, false
	}
	defer dir.Close()
	names, err := dir.Readdirnames(0)
	// Kernel threads have no session.
	selected := func(id int) bool { return id > 0 && (session == anySession || id == session) }
	inner := map[int]int{} // maps a pid in /proc to the pid in this namespace; the two differ after "unshare --pid"
	for _, name := range names {
		entry, err := strconv.Atoi(name)
		if err != nil {
			continue
		}
		read := readFromOuterProc
		if procIsOurs() {
			// Filter by session first, because Getsid is much cheaper than reading a file in /proc.
			if id, _ := unix.Getsid(entry); !selected(id) {
				continue
			}
			read = readStat
		}
		// Check the session again, because a daemon may have left it since the Getsid call.
		if p, started, running := read(entry); running && started >= t.started && selected(p.session) {
			p.filter = session != anySession && t.readsPipe(entry)
			p.marked = session == anySession && t.hasMark(entry)
			inner[entry] = p.pid
			all = append(all, p)
		}
	}
	for i := range all {
		all[i].parent = inner[all[i].parent]
	}
	return all, err == nil
}

func procPath(pid int, name string) string { return "/proc/" + strconv.Itoa(pid) + "/" + name }

// readStat parses /proc/PID/stat, whose format proc_pid_stat(5) describes.
func readStat(pid int) (p process, started int, running bool) {
	text, _ := os.ReadFile(procPath(pid, "stat")) // The process may have exited.
	open, end := bytes.IndexByte(text, '('), bytes.LastIndexByte(text, ')')
	fields := strings.Fields(string(text[end+1:]))
	if open < 0 || end < open || len(fields) < 20 {
		return p, 0, false
	}
	number := func(field int) int { // Fields are numbered as in proc_pid_stat(5).
		n, _ := strconv.Atoi(fields[field-3])
		return n
	}
	p = process{pid: pid, name: string(text[open+1 : end]), parent: number(4), group: number(5), session: number(6)}
	exited := (fields[0] == "Z" || fields[0] == "X") && number(20) <= 1 // Field 20 counts the threads. The main thread can be a zombie while others still run.
	return p, number(22), !exited
}

// namespace returns the PID namespace of the process at /proc/ENTRY, or "" if it cannot be read.
func namespace(entry string) string {
	name, _ := os.Readlink("/proc/" + entry + "/ns/pid")
	return name
}

// readFromOuterProc is like [readStat], for the case that /proc belongs to an outer PID namespace, as it
// does after "unshare --pid". It skips processes outside this process's namespace. The returned ids are
// those of the inner namespace, except that p.parent is still an outer pid.
func readFromOuterProc(outer int) (p process, started int, running bool) {
	if namespace(strconv.Itoa(outer)) != namespace("self") {
		return p, 0, false
	}
	p, started, running = readStat(outer)
	status, _ := os.ReadFile(procPath(outer, "status")) // The process may have exited.
	innermost := func(key string) int {
		_, rest, _ := strings.Cut(string(status), "\n"+key+":")
		ids, _, _ := strings.Cut(rest, "\n")
		id, _ := strconv.Atoi(ids[strings.LastIndexByte(ids, '\t')+1:])
		return id
	}
	p.pid, p.group, p.session = innermost("NSpid"), innermost("NSpgid"), innermost("NSsid")
	return p, started, running
}

// readsPipe reports whether a process's standard input is a pipe, not counting the pipe that is the
// command's own standard input.
func (t *table) readsPipe(pid int) bool {
	input, err := os.Stat(procPath(pid, "fd/0"))
	return err == nil && input.Mode()&fs.ModeNamedPipe != 0 && !os.SameFile(input, t.input)
}

func (t *table) hasMark(pid int) bool {
	environment, _ := os.ReadFile(procPath(pid, "environ")) // The environment of another user's process is not readable.
	return bytes.Contains(environment, []byte(t.mark))
}
