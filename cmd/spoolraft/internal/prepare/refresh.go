package prepare

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/spoolraft/spoolraft/internal/disk/durable"
)

func (l Layout) joinLine() string {
	var addresses []string
	for _, n := range l.Nodes {
		addresses = append(addresses, n.joinAddress())
	}
	return "join: [" + strings.Join(addresses, ", ") + "]"
}

func (n Node) joinAddress() string { return fmt.Sprintf("%q", net.JoinHostPort(n.Host, gossipPort)) }

func (l Layout) expectLine() string { return fmt.Sprint("expect: ", min(len(l.Nodes), maxExpect)) }

// refresh updates the lines of a node's files that depend on the other nodes or on the
// safeguards. It keeps addresses that the operator has chosen, such as a load balancer's.
func (r Request) refresh(n Node, result Result) error {
	err := edit(filepath.Join(r.dirOf(n), configFile), func(text string) string { return r.refreshConfig(text, r.dirOf(n), n, result) })
	if err != nil {
		return err
	}
	return edit(filepath.Join(r.dirOf(n), backupFile), func(text string) string {
		for _, known := range result.Previous {
			text = replaceLine(text, `SPOOLER_API=\S*`+regexp.QuoteMeta(Layout{Nodes: []Node{known}}.API())+`\S*`, "SPOOLER_API="+result.API())
		}
		return text
	})
}

// refreshConfig returns the updated text of the config.yaml in dir.
func (r Request) refreshConfig(text, dir string, n Node, result Result) string {
	text = replaceLine(text, `join: \[.*`+regexp.QuoteMeta(n.joinAddress())+`.*\]`, result.joinLine())
	expect, bootstrap := result.expectLine(), "bootstrap: "+result.Bootstrap
	if r.Bootstrap != "" {
		text = bootstrapSetting.ReplaceAllString(text, bootstrap)
	}
	if !bootstrapSetting.MatchString(text) {
		expect += "\n" + bootstrap
	}
	if exists(filepath.Join(dir, apiDir)) {
		text = replaceLine(text, `tls: \.`, "tls: "+apiDir)
	}
	return replaceLine(text, `expect: \d+`, expect)
}

// replaceLine replaces the lines that match a pattern, and keeps their comments.
func replaceLine(text, pattern, line string) string {
	return regexp.MustCompile(`(?m)^`+pattern+`([ \t]+#.*|[ \t\r]*)$`).ReplaceAllString(text, line+"${1}")
}

// edit changes a file, if it exists.
func edit(path string, change func(string) string) error {
	if !exists(path) {
		return nil
	}
	data, err := os.ReadFile(path)
	if text := change(string(data)); err == nil && text != string(data) {
		return durable.WriteFile(path, []byte(text))
	}
	return err
}
