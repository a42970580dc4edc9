//go:build docker

package compose

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/parts"
)

// TestRecoveryPage pastes the steps that recover the development cluster, and also the restore with half a backup.
// No step may recreate a container, which would lose the variables that the cluster was started with.
func TestRecoveryPage(t *testing.T) {
	p := newProject(t)
	p.mustRun("make", "image", "IMAGE="+p.name+":test")
	file, fileErr := os.ReadFile("../../docker-compose.yml")
	manual, manualErr := os.ReadFile("../../docs/guides/compose-recovery.md")
	if err := errors.Join(fileErr, manualErr); err != nil {
		t.Fatal(err)
	}
	blocks := regexp.MustCompile("(?s)```console compose\n(.*?)```\n").FindAllStringSubmatch(string(manual), -1)
	if len(blocks) != 4 {
		t.Fatalf("the page has %d blocks for Compose, but this test knows 4", len(blocks))
	}
	backUp, replace, fromSurvivor, fromBackup := blocks[0][1], blocks[1][1], blocks[2][1], blocks[3][1]
	withoutOutput := fromBackup
	// The page omits this output.
	backUp = strings.Replace(backUp, "\n", "\nCluster ... is well: ...\n...\n", 1)
	replace += "...\nn2 votes. ...\n"
	fromSurvivor += "...\nThe cluster ... was created in ...\n...\nn3 votes. ...\n"
	fromBackup += "...\nRestored from ...\n...\nn3 votes. ...\n"
	holds := func(messages int) string {
		return fmt.Sprintf(`$ cli cluster status --wait 1m | head -1
Cluster ... is well: ... 3 of 3 voters are well...
$ cli queue get orders --json | grep -o '"total":[0-9]*'; [ "$(docker compose ps -q)" = "$containers" ] || echo recreated
"total":%d
`, messages)
	}
	script := `$ cli() { docker compose exec -T n1 /spoolraft "$@" --key dev; }
$ SPOOLRAFT_FAULTS=true docker compose up -d && containers=$(docker compose ps -q) && cli cluster status --wait 2m > /dev/null
$ cli queue create orders > /dev/null && cli send orders first > /dev/null
` + backUp + `$ cli send orders second > /dev/null
$ mv cluster.backup whole.backup; head -c $(($(wc -c < whole.backup) / 2)) whole.backup > cluster.backup
` + parts.Silent(t, withoutOutput) + holds(2) + replace + holds(2) + fromSurvivor + holds(2) + "$ mv whole.backup cluster.backup\n" + fromBackup + holds(1)

	page := filepath.Join(p.dir, "page.md")
	if err := errors.Join(
		os.WriteFile(page, []byte("```console\n"+script+"```\n"), 0o600),
		os.WriteFile(filepath.Join(p.dir, "docker-compose.yml"), file, 0o600),
	); err != nil {
		t.Fatal(err)
	}
	shell := exec.Command("bash")
	shell.Dir, shell.Env = p.dir, p.env
	parts.RunPage(t, shell, page, 1, strings.NewReplacer("docker compose", strings.Join(p.compose, " ")))
}
