package operations

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// This file finds the commands of a runbook for TestSequences, in today's manual and in those of the releases.

// inMaintenance maps the headings of recovery.md to those of a manual that has its steps in maintenance.md.
var inMaintenance = map[string]string{
	replaceNode: "Replace a node's data", fromSurvivor: "Recover from quorum loss", fromBackup: "Restore a backup", oldData: "Delete the old data",
}

const (
	loadFunctions = "Maintain a cluster under systemd"
	replaceNode   = "Replace a node"
	fromSurvivor  = "From a surviving node, under systemd"
	fromBackup    = "From a backup, under systemd"
	oldData       = "Old data"
	undo          = "Undo a reset or a restore"

	saveTheOtherSide  = "2. Save the other side"
	resetTheOtherSide = "3. Stop it, and reset it"
)

// sections maps the headings of a release's maintenance.md to their places in today's manual.
var sections = map[string]struct{ page, heading string }{
	loadFunctions:            {"systemd.md", "Maintain the cluster"},
	"Add a node":             {"membership.md", "Add a node under systemd"},
	"Remove a node":          {"membership.md", "Remove a node under systemd"},
	"Renew the certificates": {"tls.md", "Renew certificates"},
	"Change the CA":          {"tls.md", "Change the CA"},
	"Add the safeguards":     {"tls.md", "Add the safeguards"},
	"Upgrade":                {"upgrades.md", "Upgrade under systemd"},
	"Roll back":              {"upgrades.md", "Roll back under systemd"},
	"Finish the upgrade":     {"upgrades.md", "Finish under systemd"},
	"Go back by a restore":   {"upgrades.md", "Go back by a restore"},
}

func (s *sequence) hasPage(name string) bool {
	_, err := os.Stat(filepath.Join(s.manual, "docs/operations", name))
	return err == nil
}

// runbook returns the commands for a task of maintenance.
func (s *sequence) runbook(heading string) string {
	if s.hasPage("maintenance.md") {
		return s.example(s.manual, "maintenance.md", heading)
	}
	return s.examples(s.manual, sections[heading].page, sections[heading].heading, "console systemd")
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
	block := regexp.MustCompile("(?s)```" + kind + "\n(?:\\$ (?:N|NODE|QUEUE)=[^\n]*\n)?(.*?)```")
	for _, found := range block.FindAllStringSubmatch(section, -1) {
		blocks = append(blocks, found[1])
	}
	if blocks == nil {
		s.t.Fatalf("%s has no example under %q", page, heading)
	}
	return blocks
}
