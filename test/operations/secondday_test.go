package operations

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

// TestOrdinaryMistakes installs the latest release under systemd, changes its files on the machines as its manual
// says, and upgrades it. It then takes the steps of TestProduction in test/compose, under keyed sends.
func TestOrdinaryMistakes(t *testing.T) {
	testtier.Need(t, testtier.Nightly, "restarts each node several times")
	parts.NeedRelease(t)
	t.Parallel()
	s := &sequence{t: t, release: t.TempDir()}
	_, err := parts.BuildRelease(s.release)
	must(t, err)
	s.simulate()
	s.run("source $REPO/test/operations/testdata/machines/mistakes.sh; path=$PATH repo=$REPO PATH=$OLD:$PATH REPO=$OLD")
	s.run("BROKEN=$PWD/broken; mkdir broken; echo 'exit 2' > broken/spoolraft; chmod +x broken/spoolraft")
	for _, heading := range []string{"1. Prepare the files", "2. Install and start the nodes", "4. Create the cluster"} {
		s.script += s.example(s.release, "systemd.md", heading)
	}
	s.run("for n in n1 n2 n3; do on $n 'echo max-connections: 500 >> /etc/spoolraft/config.yaml'; done")
	s.run("on n1 'echo BACKUP_TO=s3:backups >> /etc/spoolraft/backup.env; echo [s3] > /etc/spoolraft/rclone.conf'")
	s.run("PATH=$path REPO=$repo; spoolraft queue create orders --dedup-window 1h > /dev/null")
	s.script += s.runbook(loadFunctions)
	s.run("(until [ -e stop ]; do ((++i)); eventually spoolraft send orders $i --dedup-key $i && echo $i >> sent; sleep 0.1; done) & load=$!")

	s.run("fails 'changed on this machine:.*backup.env.*config.yaml' install_all")
	s.run("echo max-connections: 500 >> prod/settings.yaml; echo BACKUP_TO=s3:backups >> prod/nodes/n1/backup.env; succeeds install_all")
	s.follow("Upgrade", "n1")
	s.follow("Finish the upgrade", "n1")
	s.run("beside_config n1 'grep -q max-connections config.yaml && grep -q BACKUP_TO backup.env && test -f rclone.conf' || echo a setting was lost")

	for _, mistake := range parts.OrdinaryMistakes {
		s.run("%s; succeeds healthy", mistake)
	}
	s.run("cp sent backed-up; succeeds spoolraft backup cluster.backup; restore_from_the_page; succeeds healthy; touch stop; wait $load")
	s.run("succeeds spoolraft cluster status; lose_the_directory")
	s.run("for i in $(cat backed-up); do spoolraft send orders $i --dedup-key $i | grep -v 'already there'; done")
	s.run("for i in $(comm -13 <(sort backed-up) <(sort sent)); do succeeds spoolraft send orders $i --dedup-key $i; done")
	count := filepath.Join(t.TempDir(), "count")
	s.run(`spoolraft queue get orders --json | grep -q "\"total\": *$(grep -c . sent | tee %s)," || echo the number of messages differs`, count)
	s.play(parts.Build(t))
	sends, err := os.ReadFile(count)
	must(t, err)
	t.Logf("sends: %s", sends)
}
