package operations

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/releases"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

var (
	firstSeed = flag.Uint64("seed", 1, "the first seed of TestSequences; an odd seed begins with the latest release")
	sequences = flag.Uint64("sequences", 1, "how many sequences TestSequences runs")
	rounds    = flag.Int("rounds", 0, "how often each sequence runs every runbook; 0 runs a short selection")
)

// TestSequences installs a cluster on simulated machines, and runs the runbooks for maintenance and
// recovery in a random order, with an operator's mistakes in between. After each, there must be one healthy
// cluster with the expected messages and deduplication keys.
func TestSequences(t *testing.T) {
	testtier.Need(t, testtier.All, "starts processes")
	parts.NeedRelease(t)
	binary, release := parts.Build(t), t.TempDir()
	if _, err := parts.BuildRelease(release); err != nil {
		t.Fatal(err)
	}
	t.Parallel()
	for seed := *firstSeed; seed < *firstSeed+*sequences; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			s := &sequence{t: t, Rand: rand.New(rand.NewPCG(seed, 0)), release: release}
			s.draw(seed%2 == 1)
			s.play(binary)
		})
	}
}

// lastWithoutSafeguards is release 0.10.0. The directories that it has prepared are still in use.
const lastWithoutSafeguards = "029c2a504fea0c477cfba23c3a9a4be0d6dfe261"

// TestSafeguardsComeLater runs the latest release with such a directory. Copying tls.crt must renew it, also after an
// upgrade, until the runbook has added the safeguards.
func TestSafeguardsComeLater(t *testing.T) {
	testtier.Need(t, testtier.Nightly, "restarts each node three times")
	parts.NeedRelease(t)
	t.Parallel()
	s := &sequence{t: t, release: t.TempDir()}
	_, err := parts.BuildRelease(s.release)
	must(t, err)
	preparer, err := parts.BuildCommit(lastWithoutSafeguards, t.TempDir())
	must(t, err)
	s.simulate()
	s.run("path=$PATH repo=$REPO PATH=$OLD:$PATH REPO=$OLD")
	s.run("%s cluster prepare prod n1=${NETWORK}1 n2=${NETWORK}2 n3=${NETWORK}3 > /dev/null", preparer)
	s.script += s.example(s.release, "systemd.md", "2. Install and start the nodes")
	s.script += s.example(s.release, "systemd.md", "4. Create the cluster")
	s.run("PATH=$path REPO=$repo")
	s.script += s.runbook(loadFunctions)
	s.run("eventually well 3")
	s.run("on n1 cat /etc/spoolraft/api/tls.key | cmp -s - prod/nodes/n1/.api/tls.key || echo there is no key for a load balancer")
	s.follow("Upgrade", "n1")
	s.follow("Finish the upgrade", "n1")
	s.run("spoolraft cluster prepare prod --renew > /dev/null; on n2 'cat > /etc/spoolraft/tls.crt' < prod/nodes/n2/tls.crt")
	s.run("eventually presents n2 tls.crt")
	s.follow("Add the safeguards", "")
	s.checkKeys()
	s.loseDisks([]string{"n1", "n2", "n3"})
	s.run("eventually responds n1 /readyz 'cluster bootstrap'")
	s.play(parts.Build(t))
}

// sequence writes a script in the format of a page, and tracks the state that the script must produce.
type sequence struct {
	*rand.Rand
	t       *testing.T
	script  string
	release string // the source tree of the latest release, with its binary

	nodes    []string
	machines int    // how many machines have been used
	heldBack string // a node that runs the release, or "" once the cluster is upgraded
	sent     int    // how many messages were sent
	messages []int  // those that the cluster must have
	backedUp []int  // those in the backup
}

func (s *sequence) play(binary string) {
	page := filepath.Join(s.t.TempDir(), "sequence.md")
	must(s.t, os.WriteFile(page, []byte("```console\n"+s.script+"```\n"), 0o600))
	timeout := time.Duration(2+*rounds) * pageTimeout
	runPage(s.t, binary, page, timeout)
}

func (s *sequence) simulate() {
	s.run("source $REPO/test/operations/testdata/machines/simulate.sh; source $REPO/test/operations/testdata/machines/checks.sh")
	s.run("curl --version > /dev/null; NEW=$(dirname $(command -v spoolraft)) OLD=%s NETWORK=%s", s.release, pageMachines) // Naming curl asks for it.
}

func (s *sequence) draw(fromRelease bool) {
	s.simulate()
	s.install(fromRelease)
	if *rounds == 0 {
		if fromRelease {
			s.take(s.upgrade)
		}
		s.take(s.renew, s.rollBack, s.recover, s.restore, s.endSplitBrain)
		s.take(s.mistakes(2)...)
		s.take(s.grow) // This comes last, because the other steps take longer with more nodes.
	}
	for range *rounds {
		// The release has no commands for the later steps.
		early, later := []func(){s.grow, s.shrink, s.renew, s.changeCA}, []func(){s.replace, s.recover, s.restore, s.rollBack, s.endSplitBrain}
		if s.heldBack != "" {
			early = shuffled(s, early)
			n := s.IntN(len(early) + 1)
			s.take(append(early[n:], s.rollBack)...)
			s.take(s.upgradeAndGoBack)
			s.take(s.upgrade)
			early = early[:n]
		}
		s.take(slices.Concat(early, later, s.mistakes(allMistakes))...)
	}
}

func shuffled[T any](s *sequence, all []T) []T {
	all = slices.Clone(all)
	s.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}

// take takes the steps in a random order, and checks the cluster after each.
func (s *sequence) take(steps ...func()) {
	for _, step := range shuffled(s, steps) {
		step()
		s.sent++
		s.messages = append(s.messages, s.sent)
		s.run("for i in %d %d; do eventually spoolraft send orders $i --dedup-key $i; done", s.sent, shuffled(s, s.messages)[0])
		s.run("all_have %d %s", len(s.messages), strings.Join(s.nodes, " "))
		if s.backedUp == nil || s.IntN(4) == 0 {
			s.run("spoolraft backup - > cluster.backup")
			s.backedUp = slices.Clone(s.messages)
		}
	}
}

func (s *sequence) run(format string, args ...any) {
	s.script += parts.Silent(s.t, "$ "+fmt.Sprintf(format, args...)+"\n")
}

func (s *sequence) follow(heading, node string) {
	s.t.Log(s.sent+1, heading, node)
	s.run("N=%s ADDRESS=%s%s", node, pageMachines, strings.TrimPrefix(node, "n"))
	s.script += s.runbook(heading)
}

// repair follows a section of recovery.md, and leaves out the nodes that are unreachable.
func (s *sequence) repair(heading, node string, unreachable ...string) {
	s.t.Log(s.sent+1, heading, node)
	s.run("NODE=%s OTHERS='%s'", node, s.except(append([]string{node}, unreachable...)...))
	s.script += s.example(root, "recovery.md", heading)
}

// except returns all other nodes, separated by spaces.
func (s *sequence) except(nodes ...string) string {
	return strings.Join(slices.DeleteFunc(slices.Clone(s.nodes), func(n string) bool { return slices.Contains(nodes, n) }), " ")
}

func (s *sequence) anyNode() string { return shuffled(s, s.nodes)[0] }

func (s *sequence) install(fromRelease bool) {
	s.nodes, s.machines = []string{"n1", "n2", "n3"}, 3
	s.run("path=$PATH repo=$REPO; use_subdirectory n3 || echo failed")
	source := root
	if fromRelease {
		source, s.heldBack = s.release, s.anyNode()
		s.run("PATH=$OLD:$PATH REPO=$OLD")
	}
	for _, heading := range []string{"1. Prepare the files", "2. Install and start the nodes", "4. Create the cluster"} {
		s.script += s.example(source, "systemd.md", heading)
	}
	s.run("PATH=$path REPO=$repo")
	s.script += s.runbook(loadFunctions)
	s.take(func() { s.run("spoolraft queue create orders --dedup-window 24h > /dev/null") })
	s.run("on n3 test -d /var/lib/spoolraft/recovered || echo n3 does not use its subdirectory")
}

func (s *sequence) grow() {
	for range 1 + s.IntN(2) {
		if len(s.nodes) < min(4+*rounds, 5) { // A short sequence stays small.
			s.machines++
			s.nodes = append(s.nodes, fmt.Sprint("n", s.machines))
			s.follow("Add a node", s.nodes[len(s.nodes)-1])
		}
	}
}

func (s *sequence) shrink() {
	if len(s.nodes) == 3 {
		s.take(s.grow)
	}
	node := s.heldBack
	for node == s.heldBack {
		node = s.anyNode()
	}
	s.nodes = slices.DeleteFunc(s.nodes, func(n string) bool { return n == node })
	s.follow("Remove a node", node)
	s.run("for n in $(ls prod/nodes); do on $n 'grep -F %s%s: /etc/spoolraft/config.yaml /etc/spoolraft/backup.env'; done", pageMachines, node[1:])
}

func (s *sequence) replace() {
	node := s.anyNode()
	if s.IntN(2) == 0 {
		s.run("lose_disk %s", node)
	}
	s.repair(replaceNode, node)
}

func (s *sequence) renew() {
	s.follow("Renew the certificates", "")
	s.checkKeys()
}

func (s *sequence) changeCA() {
	s.follow("Change the CA", "")
	s.checkKeys()
}

func (s *sequence) checkKeys() {
	if s.heldBack == "" {
		s.run("for n in $(ls prod/nodes); do eventually presents $n api/tls.crt || break; done")
	}
}

func (s *sequence) upgrade() {
	s.follow("Upgrade", s.heldBack)
	s.run("waits_for_health $N")
	s.follow("Finish the upgrade", s.heldBack)
	s.heldBack = ""
	s.checkKeys()
	s.run("eventually grep -q '\"logOp\": %d' machines/%s%s/var/lib/spoolraft/node.json", fsm.LastVersion, pageMachines, s.nodes[0][1:])
}

// upgradeAndGoBack finishes an upgrade, and returns all nodes to the release.
func (s *sequence) upgradeAndGoBack() {
	s.run("spoolraft backup - > before-upgrade.backup")
	before := slices.Clone(s.messages)
	s.take(s.upgrade)
	s.follow("Go back by a restore", s.anyNode())
	s.messages, s.heldBack = before, s.anyNode()
}

func (s *sequence) rollBack() {
	switch {
	case s.heldBack != "":
		s.take(func() { s.follow("Upgrade", s.heldBack) })
		s.follow("Roll back", s.heldBack)
	case releases.Latest().LogVersion < uint8(fsm.LastVersion):
		node := s.anyNode()
		s.run("use_release $OLD; install_node %s --upgrade; rm prod/release; refuses %[1]s 'run the version that wrote it'", node)
		s.run("upgrade %s", node)
	}
}

// loseDisks restarts the nodes with empty disks. They must wait, however many they are.
func (s *sequence) loseDisks(nodes []string) {
	s.t.Log(s.sent+1, "Lose the disks of", nodes)
	s.run("for step in lose_disk install_node; do for n in %s; do $step $n; done; done", strings.Join(nodes, " "))
	s.run("for n in %s; do eventually responds $n /readyz 'waits to join\\|has not joined'; done", strings.Join(nodes, " "))
}

func (s *sequence) recover() {
	nodes := shuffled(s, s.nodes)
	majority := nodes[(len(nodes)-1)/2:]
	if s.IntN(2) == 0 {
		s.loseDisks(majority)
		s.repair(fromSurvivor, nodes[0])
		return
	}
	s.splitBrain(nodes[0], majority)
	s.repair(replaceNode, majority[0]) // That costs the old cluster its quorum.
	for _, node := range majority[1:] {
		s.run("eventually on %s '! systemctl is-active spoolraft'; refuses %[1]s 'cluster reset'", node)
		s.repair(replaceNode, node)
	}
}

// splitBrain recovers a node while a majority is unreachable, which then returns and serves its old data.
func (s *sequence) splitBrain(survivor string, majority []string) {
	away := strings.Join(majority, " ")
	s.run("for n in %s; do on $n systemctl kill spoolraft; touch machines/$NETWORK${n#n}/unreachable; done", away)
	s.repair(fromSurvivor, survivor, majority...)
	s.run("eventually is_ready %s", survivor)
	s.run("rm machines/*/unreachable; for n in %s; do on $n systemctl start spoolraft; done", away)
	s.run("for n in %s %s; do eventually is_ready $n; eventually responds $n /v1/cluster 'split brain'; done", survivor, away)
}

// endSplitBrain sends a message to each of two clusters, and follows the procedure that must keep both.
func (s *sequence) endSplitBrain() {
	nodes := shuffled(s, s.nodes)
	majority := nodes[(len(nodes)-1)/2:]
	s.run("spoolraft queue create refunds --dedup-window 1h > /dev/null && spoolraft send refunds before > /dev/null")
	s.run(`eventually responds %s '/v1/spools/default/queues/refunds?consistency=stale' '"total":1,'`, nodes[0])
	s.splitBrain(nodes[0], majority)
	s.run("KEEP=https://${NETWORK}%s:8443 OTHER=https://${NETWORK}%s:8443", nodes[0][1:], majority[0][1:])
	s.run("OTHERS='%s' QUEUE=refunds", strings.Join(majority, " "))
	s.run("eventually spoolraft send refunds kept --dedup-key kept --api $KEEP; eventually spoolraft send refunds other --dedup-key other --api $OTHER")
	s.script += s.example(root, "split-brain.md", saveTheOtherSide)
	s.run("other=$OTHER OTHER=$KEEP")
	s.pasteWithOneCluster()
	s.run("OTHER=$other")
	s.script += s.examples(root, "split-brain.md", saveTheOtherSide, "console") + s.example(root, "split-brain.md", resetTheOtherSide)
	s.pasteWithOneCluster()
	s.script += s.examples(root, "split-brain.md", "4. Bring its messages back", "console")
	s.run("spoolraft recv refunds --count 9 --wait 0 --ack --raw --separator '\\n'\nbefore\nkept\nother")
	s.run("spoolraft queue delete refunds --force > /dev/null; rm other.backup")
}

func (s *sequence) restore() {
	if s.IntN(2) == 0 {
		s.loseDisks(shuffled(s, s.nodes))
	}
	s.messages = slices.Clone(s.backedUp)
	s.take(func() { s.repair(fromBackup, s.anyNode()) })
	s.repair(oldData, s.anyNode())
}
