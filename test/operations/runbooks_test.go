package operations

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// This file finds the commands of a runbook for TestSequences.

const (
	loadFunctions = "Load the functions"
	replaceNode   = "Replace a node"
	fromSurvivor  = "From a surviving node"
	fromBackup    = "From a backup"
	oldData       = "Old data"
	undo          = "Undo a reset or a restore"

	saveTheOtherSide  = "2. Save the other side"
	resetTheOtherSide = "3. Stop it, and reset it"
)

// sections maps the tasks of maintenance to their places in the manual.
var sections = map[string]struct{ page, heading string }{
	loadFunctions:            {"maintenance.md", "Maintain a cluster"},
	"Add a node":             {"membership.md", "Add a prepared node"},
	"Remove a node":          {"membership.md", "Remove a prepared node"},
	"Renew the certificates": {"tls.md", "Renew certificates"},
	"Change the CA":          {"tls.md", "Change the CA"},
	"Add the safeguards":     {"tls.md", "Add the safeguards"},
	"Upgrade":                {"upgrades.md", "Upgrade a prepared cluster"},
	"Roll back":              {"upgrades.md", "Roll it back"},
	"Finish the upgrade":     {"upgrades.md", "Finish it"},
	"Go back by a restore":   {"upgrades.md", "Go back by a restore"},
}

// omitted holds the output that today's runbooks do not show, because it depends on the cluster. Each entry
// names its command by the end of its last line.
var omitted = []struct{ page, heading, command, output string }{
	{"recovery.md", "Replace a node", "cluster add $NODE", "...\nStart the node to let it join the cluster.\nn... votes. ..."},
	{"recovery.md", "From a surviving node", "done)", "...\nThe cluster ... was created in ...\n..."},
	{"recovery.md", "From a backup", "done)", "cluster.backup is whole: ...\nRestored from ...\n..."},
	{"recovery.md", "Undo a reset or a restore", "start_node $NODE", "n... was reinstated. ..."},
	{"recovery.md", "Old data", "done", "Deleted ...\n..."},
	{"split-brain.md", "2. Save the other side", "--api $OTHER", "other.backup: cluster ..."},
	{"split-brain.md", "3. Stop it, and reset it", "done)", "other.backup is whole: ...\n...\nn... votes. ..."},
	{"split-brain.md", "4. Bring its messages back", "--from other.backup", "The source holds cluster ...\n..."},
	{"membership.md", "Add a prepared node", "cluster add $N", "...\nn... votes. ..."},
	{"membership.md", "Remove a prepared node", "install_all", "n... was removed...\n..."},
	{"upgrades.md", "Finish it", "finish-upgrade", "The upgrade is finished. ..."},
	{"upgrades.md", "Go back by a restore", "echo reset", "...\nreset"},
	{"upgrades.md", "Go back by a restore", "echo restored", "Restored from ...\n...\nrestored"},
	{"upgrades.md", "Go back by a restore", "echo joined", "...\njoined"},
}

// withOutput returns a section of today's manual with its omitted output.
func (s *sequence) withOutput(page, heading, section string) string {
	for _, o := range omitted {
		if o.page != page || o.heading != heading {
			continue
		}
		if strings.Count(section, o.command+"\n") != 1 {
			s.t.Fatalf("%s needs one command under %q that ends in %q", page, heading, o.command)
		}
		section = strings.Replace(section, o.command+"\n", o.command+"\n"+o.output+"\n", 1)
	}
	return section
}

// Only long sequences reach every runbook, so this finds an outdated entry sooner.
func TestOmittedOutputHasItsCommand(t *testing.T) {
	s := &sequence{t: t}
	for _, o := range omitted {
		s.blocks(root, o.page, o.heading, "console(?: cluster)?")
	}
}

// runbook returns the commands for a task of maintenance.
func (s *sequence) runbook(heading string) string {
	return s.examples(root, sections[heading].page, sections[heading].heading, "console cluster")
}

// example returns the first console block under a heading.
func (s *sequence) example(source, page, heading string) string {
	return s.blocks(source, page, heading, "console")[0]
}

// examples returns all blocks of a kind under a heading.
func (s *sequence) examples(source, page, heading, kind string) string {
	return strings.Join(s.blocks(source, page, heading, kind), "")
}

// blocks returns the blocks of a kind up to the next heading, without the lines that choose a node or a queue.
func (s *sequence) blocks(source, page, heading, kind string) (blocks []string) {
	text, err := os.ReadFile(filepath.Join(source, "docs/operations", page))
	must(s.t, err)
	_, section, _ := strings.Cut(string(text), "# "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n##")
	if source == root {
		section = s.withOutput(page, heading, section)
	}
	block := regexp.MustCompile("(?s)```" + kind + "\n(?:\\$ (?:N|NODE|QUEUE)=[^\n]*\n)?(.*?)```")
	for _, found := range block.FindAllStringSubmatch(section, -1) {
		blocks = append(blocks, found[1])
	}
	if blocks == nil {
		s.t.Fatalf("%s has no example under %q", page, heading)
	}
	return blocks
}
