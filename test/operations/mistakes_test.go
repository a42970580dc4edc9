package operations

import (
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/test/support/parts"
)

// This file has the steps of TestSequences in which the operator makes a mistake, and then follows the manual.

const (
	allMistakes = 6

	restoreAndStart = "'systemctl stop spoolraft && spoolraft restore - --force && systemctl start spoolraft' < cluster.backup > /dev/null"
	waitsForOthers  = "/readyz 'does not serve its restored'"
)

// mistakes returns n of the steps. The first two are always the most likely ones.
func (s *sequence) mistakes(n int) []func() {
	rarer := shuffled(s, []func(){s.resetAMajority, s.skipTheReset, s.restoreEveryNode, s.repeatAStep})
	return append([]func(){s.restoreOneNode, s.restoreATruncatedBackup}, rarer...)[:n]
}

// restoreOneNode restores a node of a working cluster. The others then restart, one by one or all at once.
func (s *sequence) restoreOneNode() {
	node := s.anyNode()
	s.t.Log(s.sent+1, "Restore only", node)
	s.run("on %s %s; eventually responds %[1]s %[3]s", node, restoreAndStart, waitsForOthers)
	if s.IntN(2) == 0 {
		s.run("for n in %s; do on $n systemctl restart spoolraft; eventually is_ready $n; done", s.except(node))
	} else {
		s.run("for n in %s %s; do on $n systemctl stop spoolraft; done", s.except(node), node)
		s.run("on %s systemctl start spoolraft; eventually responds %[1]s /readyz 'may return'", node)
		s.run("for n in %s; do on $n systemctl start spoolraft; done; for n in %[1]s; do eventually is_ready $n; done", s.except(node))
	}
	s.repair(shuffled(s, []string{replaceNode, undo})[0], node)
}

// restoreATruncatedBackup pastes the runbook with half a backup, which must leave every process alone.
func (s *sequence) restoreATruncatedBackup() {
	node := s.anyNode()
	s.t.Log(s.sent+1, "Restore half a backup on", node)
	s.run("mv cluster.backup whole.backup; head -c $(($(wc -c < whole.backup) / 2)) whole.backup > cluster.backup")
	s.run("NODE=%s OTHERS='%s' before=$(processes)", node, s.except(node))
	commands, _, _ := strings.Cut(s.example(root, "recovery.md", fromBackup), "cluster.backup is whole")
	s.script += parts.Silent(s.t, commands)
	s.run(`mv whole.backup cluster.backup; [ "$(processes)" = "$before" ] || echo a node was stopped`)
}

// pasteWithOneCluster pastes the steps that end a split brain while both of their addresses lead to the kept
// side. They must leave the saved side and every process alone.
func (s *sequence) pasteWithOneCluster() {
	const state = "$(processes; cksum other.backup 2>&1)"
	s.run("before=%s", state)
	save := s.blocks(root, "split-brain.md", saveTheOtherSide, "console")[1]
	for _, block := range []string{save, s.example(root, "split-brain.md", resetTheOtherSide)} {
		commands, _, _ := strings.Cut(block, "\nother.backup")
		s.script += commands + "\nNothing was done. ...\n"
	}
	s.run(`[ "%s" = "$before" ] || echo a node was stopped or the backup was replaced`, state)
}

// resetAMajority resets the wrong nodes, which costs the quorum.
func (s *sequence) resetAMajority() {
	majority := shuffled(s, s.nodes)[(len(s.nodes)-1)/2:]
	s.t.Log(s.sent+1, "Reset", majority)
	s.run("for n in %s; do on $n systemctl stop spoolraft; done", strings.Join(s.nodes, " "))
	s.run("for n in %s; do on $n 'spoolraft cluster reset' > /dev/null; done", strings.Join(majority, " "))
	s.run("for n in %s; do on $n systemctl start spoolraft; done", strings.Join(s.nodes, " "))
	s.run("for n in %s; do eventually responds $n /readyz 'waits to join\\|has not joined'; done", strings.Join(majority, " "))
	for _, node := range majority {
		s.run("on %s systemctl stop spoolraft", node)
	}
	for _, node := range majority[1:] { // A node that started empty beside a leader would simply join.
		s.run("on %s 'spoolraft cluster reinstate' > /dev/null", node)
	}
	s.repair(undo, majority[0])
	s.run("for n in %s; do on $n systemctl start spoolraft; done", strings.Join(majority[1:], " "))
}

// skipTheReset restores a backup while the other nodes keep running, and then does as the waiting node says.
func (s *sequence) skipTheReset() {
	node := s.anyNode()
	s.t.Log(s.sent+1, "Restore", node, "before the others are reset")
	s.run("on %s %s; eventually responds %[1]s %[3]s", node, restoreAndStart, waitsForOthers)
	s.run("for n in %s; do on $n systemctl stop spoolraft; done", s.except(node))
	s.run("for n in %s; do on $n 'spoolraft cluster reset && systemctl start spoolraft' > /dev/null; done", s.except(node))
	s.messages = slices.Clone(s.backedUp)
}

// restoreEveryNode restores the backup on all nodes, of which at most one may serve.
func (s *sequence) restoreEveryNode() {
	all := strings.Join(shuffled(s, s.nodes), " ")
	s.t.Log(s.sent+1, "Restore all of", all)
	s.run("for n in %s; do on $n systemctl stop spoolraft; done; for n in %[1]s; do on $n %s; done", all, restoreAndStart)
	s.run("for n in %s; do eventually responds $n /readyz 'does not serve its restored\\|\"ready\":true'; done", all)
	s.run("for n in %s; do is_ready $n 2> /dev/null && echo $n serves; done | tail -n +2", all)
	s.repair(fromBackup, s.anyNode())
	s.messages = slices.Clone(s.backedUp)
}

// repeatAStep follows a runbook twice in a row.
func (s *sequence) repeatAStep() {
	heading, node := shuffled(s, []string{replaceNode, fromSurvivor})[0], s.anyNode()
	s.repair(heading, node)
	s.repair(heading, node)
}
