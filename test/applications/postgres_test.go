//go:build unix

package applications

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

const nobody = 65534

// postgres is a PostgreSQL server that listens only on a Unix socket.
type postgres struct {
	t   *testing.T
	bin string   // the directory of PostgreSQL's programs
	env []string // the variables that lead a client to the server
}

func startPostgres(t *testing.T) *postgres {
	bin := filepath.Dir(testtool.Need(t, testtool.PostgreSQL))
	dir, err := os.MkdirTemp("", "postgres") // Another user could not enter the test's own directory.
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	var owner syscall.SysProcAttr
	if os.Geteuid() == 0 { // PostgreSQL does not run as root.
		must(t, os.Chown(dir, nobody, nobody))
		owner.Credential = &syscall.Credential{Uid: nobody, Gid: nobody}
	}
	command := func(program string, args ...string) *exec.Cmd {
		cmd := exec.Command(filepath.Join(bin, program), args...)
		cmd.Dir, cmd.SysProcAttr = dir, &owner
		return cmd
	}
	output(t, command("initdb", "-D", "data", "-U", "postgres", "-A", "trust", "-E", "UTF8", "--no-locale", "--no-sync"))
	server := parts.Launch(t, command("postgres", "-D", "data", "-k", dir, "-p", "5432", "-h", "", "-F"))
	t.Cleanup(func() { server.Stop(t, syscall.SIGQUIT) })
	await.Until(t, "PostgreSQL is ready", func() bool {
		return command("pg_isready", "-h", dir, "-p", "5432", "-U", "postgres").Run() == nil
	})
	return &postgres{t, bin, []string{"PGHOST=" + dir, "PGPORT=5432", "PGUSER=postgres", "PGDATABASE=postgres", "PGSSLMODE=disable"}}
}

// sql runs statements and returns their output.
func (p *postgres) sql(statements string) string {
	p.t.Helper()
	cmd := exec.Command(filepath.Join(p.bin, "psql"), "-XAtq", "-c", statements)
	cmd.Env = p.env
	return output(p.t, cmd)
}

func output(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %v\n%s", cmd, err, out)
	}
	return strings.TrimSpace(string(out))
}
