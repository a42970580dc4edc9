//go:build docker && linux

package compose

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

// The tools that the machines need. They cannot use an engine that is already running.
var (
	dockerd = testtool.Tool{Name: "dockerd", Debian: "docker.io"}
	ip      = testtool.Tool{Name: "ip", Debian: "iproute2"}
	scp     = testtool.Tool{Name: "scp", Debian: "openssh-client"}
)

// site is an operator's computer and the machines that it reaches with ssh and scp. Each machine has its own
// network, mounts, processes and Docker engine. The test itself must run in a network namespace of its own.
type site struct {
	t        *testing.T
	dir      string
	env      []string // that of the operator's shell
	machines map[string]*machine
}

// machine is a set of namespaces, with directories that outlast them.
type machine struct {
	site   *site
	name   string
	number int
	init   *exec.Cmd // the first process, which takes all others with it
	engine *exec.Cmd
}

func newSite(t *testing.T, binary string) *site {
	t.Helper()
	dir, err := os.MkdirTemp("", "spoolraft-site-") // The name of t.TempDir is too long for a socket.
	if err != nil {
		t.Fatal(err)
	}
	standIns, err := filepath.Abs("testdata/machines")
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("DOCKER_HOST", "unix://"+dir+"/builder/socket") // A page's runner checks that Docker works.
	s := &site{t: t, dir: dir, machines: map[string]*machine{}}
	s.env = append(testtool.Unhidden(), "SITE="+dir, "REPO="+filepath.Join(standIns, "../../../.."), "REAL_SCP="+testtool.Need(t, scp),
		"PATH="+standIns+":"+filepath.Dir(binary)+":"+os.Getenv("PATH"), "XDG_CONFIG_HOME="+dir+"/config", "SPOOLER_API=", "SPOOLER_KEY=",
		"DOCKER_CONFIG="+dir+"/docker", "DOCKER_BUILDKIT=0")
	t.Cleanup(s.remove)
	s.run(`mkdir -p docker/cli-plugins && ln -s %s docker/cli-plugins/docker-compose
		ip link set lo up && ip link add lan type bridge && ip link set lan up
		ip address add 10.0.1.254/24 dev lan && ip address add 10.0.2.254/24 dev lan`, testtool.Need(t, testtool.CurrentCompose))
	for number, name := range append([]string{"builder"}, services...) { // The builder has the engine of the operator's computer.
		s.machines[name] = &machine{site: s, name: name, number: number}
		s.machines[name].boot()
	}
	return s
}

func (s *site) remove() {
	for _, m := range s.machines {
		if s.t.Failed() && m.number > 0 {
			logs, _ := m.try("cd %s && docker compose logs --tail 15", m.name)
			s.t.Logf("%s:\n%s", m.name, logs)
		}
		m.powerOff()
	}
	s.run("ip link delete lan")
	// An engine that was killed leaves its control groups behind. A machine with cgroup v2 has only one hierarchy.
	await.UntilState(s.t, "the control groups removed", func() (bool, string) {
		out, err := s.try(`shopt -s nullglob; for group in /sys/fs/cgroup/{,*/}%s*; do [ ! -d $group ] || find $group -depth -type d -delete; done`, filepath.Base(s.dir))
		return err == nil, out
	})
	if err := os.RemoveAll(s.dir); err != nil {
		s.t.Error(err)
	}
}

// shell returns the operator's shell.
func (s *site) shell(args ...string) *exec.Cmd {
	cmd := exec.Command("bash", args...)
	cmd.Dir = s.dir
	cmd.Env = s.env
	return cmd
}

// try runs a script on the operator's computer, and returns all of its output.
func (s *site) try(format string, args ...any) (string, error) {
	out, err := s.shell("-ec", fmt.Sprintf(format, args...)).CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

func (s *site) run(format string, args ...any) string {
	s.t.Helper()
	out, err := s.try(format, args...)
	if err != nil {
		s.t.Fatalf("%s: %v\n%s", fmt.Sprintf(format, args...), err, out)
	}
	return out
}

// try runs a script as root on the machine.
func (m *machine) try(format string, args ...any) (string, error) {
	return m.site.try("ssh root@%s %s", m.name, quoted(fmt.Sprintf(format, args...)))
}

func (m *machine) run(format string, args ...any) string {
	m.site.t.Helper()
	return m.site.run("ssh root@%s %s", m.name, quoted(fmt.Sprintf(format, args...)))
}

func quoted(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }

func (m *machine) dir() string { return filepath.Join(m.site.dir, m.name) }

// address is the machine's address in the cluster, and publicAddress stands for the one that it has on the internet.
func (m *machine) address() string       { return fmt.Sprint("10.0.1.", m.number) }
func (m *machine) publicAddress() string { return fmt.Sprint("10.0.2.", m.number) }

// A part is something that a machine can lack when its engine starts.
type part string

const (
	privateAddress part = "address"
	dataDisk       part = "data disk"
)

// boot starts the machine and its engine. The late parts stay missing until they are attached.
func (m *machine) boot(late ...part) {
	t := m.site.t
	t.Helper()
	m.site.run("mkdir -p %s/{srv/home,srv/spoolraft,disk,backups}", m.name)
	m.init = exec.Command("bash", "-c", "while sleep 1d; do :; done") // Bash reaps orphans.
	m.init.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWPID, Unshareflags: syscall.CLONE_NEWNS}
	if err := m.init.Start(); err != nil {
		t.Fatal(err)
	}
	m.site.run(`echo %[2]d > %[1]s/pid
		nsenter -t %[2]d -m -p sh -ec 'mount -t proc proc /proc; mount -t tmpfs tmpfs /run; mount --bind %[3]s/srv /srv; mount --bind %[3]s/backups /var/backups'
		ip link add %[1]s type veth peer name eth0 address 02:00:00:00:00:0%[4]d netns %[2]d && ip link set %[1]s master lan up`,
		m.name, m.init.Process.Pid, m.dir(), m.number)
	if m.number > 0 {
		m.run("ip link set lo up && ip link set eth0 up && ip address add %s/24 dev eth0", m.publicAddress())
		for _, p := range []part{privateAddress, dataDisk} {
			if !slices.Contains(late, p) {
				m.attach(p)
			}
		}
	}
	m.startEngine()
}

func (m *machine) attach(p part) {
	m.site.t.Helper()
	switch p {
	case privateAddress:
		m.run("ip address add %s/24 dev eth0", m.address())
	case dataDisk:
		m.run("mount --bind %s/disk /srv/spoolraft", m.dir())
	}
}

func (m *machine) startEngine() {
	t := m.site.t
	t.Helper()
	m.engine = m.site.shell("-c", fmt.Sprintf(
		"exec ssh root@%[1]s 'exec dockerd --host $DOCKER_HOST --data-root %[2]s/engine --cgroup-parent /%[3]s --bridge none --iptables=false' >> %[1]s/log 2>&1",
		m.name, m.dir(), filepath.Base(m.site.dir)))
	if err := m.engine.Start(); err != nil {
		t.Fatal(err)
	}
	await.UntilState(t, "the engine of "+m.name, func() (bool, string) {
		out, err := m.try("test -S %[1]s/socket && docker ps || { tail %[1]s/log; false; }", m.dir())
		return err == nil, out
	})
}

// stopEngine stops the engine as its service manager would.
func (m *machine) stopEngine() {
	m.site.t.Helper()
	m.run("kill $(cat /run/docker.pid)")
	if err := m.engine.Wait(); err != nil {
		m.site.t.Fatal(err)
	}
}

// powerOff kills all of the machine's processes.
func (m *machine) powerOff() {
	if m.init == nil {
		return
	}
	_, unplugged := m.site.try("ip link delete %s", m.name)
	if err := errors.Join(unplugged, m.init.Process.Kill()); err != nil {
		m.site.t.Error(err)
	}
	if m.engine != nil {
		_ = m.engine.Wait() // It reports the kill.
	}
	_ = m.init.Wait()
	m.init = nil
	m.site.run("rm -f %s/{pid,socket}", m.name)
}
