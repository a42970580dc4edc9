package operations

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/channel/redis/redistest"
	"github.com/spoolraft/spoolraft/test/parts"
)

// limit is how long the page may take.
const limit = 5 * time.Minute

func TestOperationsPrintWhatThePageSays(t *testing.T) { printsWhatItSays(t, "operations.md", 25) }

func TestCommandsPrintWhatThePageSays(t *testing.T) { printsWhatItSays(t, "commands.md", 18) }

func TestSecurityPrintsWhatThePageSays(t *testing.T) { printsWhatItSays(t, "security.md", 20) }

func TestDeployingPrintsWhatThePageSays(t *testing.T) { printsWhatItSays(t, "deploying.md", 3) }

func TestChannelsPrintWhatThePageSays(t *testing.T) {
	if !testing.Short() {
		redistest.Start(t).Kill() // installs it, where that is needed
	}
	printsWhatItSays(t, "channels.md", 25)
}

// printsWhatItSays runs a page of the documentation, which has some commands.
func printsWhatItSays(t *testing.T, name string, commands int) {
	if testing.Short() {
		t.Skip("starts processes")
	}
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	work, bin := t.TempDir(), t.TempDir()
	build := exec.Command("go", "build", "-o", filepath.Join(bin, "spoolraft"), "./cmd/spoolraft")
	build.Dir = root
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	ports := otherPorts(t, "127.0.0.1:808", "127.0.0.1:700", "127.0.0.1:794", "127.0.0.1:639", "127.0.0.1:844")
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	shell := exec.CommandContext(ctx, "bash")
	shell.Cancel = func() error { return shell.Process.Signal(os.Interrupt) } // it ends its nodes
	shell.Dir = work
	shell.Env = append(os.Environ(), "XDG_CONFIG_HOME="+work, "PATH="+bin+string(os.PathListSeparator)+os.Getenv("PATH"))
	parts.RunPage(t, shell, filepath.Join(root, "docs", name), commands, ports)
	if t.Failed() {
		logs, _ := filepath.Glob(filepath.Join(work, "data", "*.log")) // the pattern is good
		for _, path := range logs {
			text, _ := os.ReadFile(path)
			t.Logf("%s\n%s", path, text[max(0, len(text)-4<<10):])
		}
	}
}

// otherPorts replaces the first digits of ports by those of ports that nothing
// uses: below those that the kernel gives to outgoing connections, and above those
// of other tests, which could take one before its node is started.
func otherPorts(t *testing.T, prefixes ...string) *strings.Replacer {
	t.Helper()
	var pairs []string
	taken := map[int]bool{}
	for _, prefix := range prefixes {
		first := 0
		for try := 0; first == 0 && try < 1000; try++ {
			if decade := 3000 + rand.IntN(276); !taken[decade] && free(decade*10) {
				first, taken[decade] = decade, true
			}
		}
		if first == 0 {
			t.Fatal("no ports are free")
		}
		pairs = append(pairs, prefix, fmt.Sprintf("127.0.0.1:%d", first))
	}
	return strings.NewReplacer(pairs...)
}

// free reports whether nothing uses the ten ports from the first on.
func free(first int) bool {
	for port := first; port < first+10; port++ {
		address := fmt.Sprintf("127.0.0.1:%d", port)
		l, err := net.Listen("tcp", address)
		if err != nil {
			return false
		}
		l.Close()
		u, err := net.ListenPacket("udp", address)
		if err != nil {
			return false
		}
		u.Close()
	}
	return true
}
