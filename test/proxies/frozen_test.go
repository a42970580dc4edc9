package proxies

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

// The SDK for JavaScript has no timeout, so only the proxy can end a long poll at a frozen node.
func TestSQSConsumersLeaveAFrozenFollower(t *testing.T) {
	forEachProxy(t, func(s *site) {
		consumers := testtool.Command(s, testtool.Node, "--no-warnings", installConsumers(s))
		nodes, backends := s.startCluster()
		s.shippedTimeouts = true
		s.start(backends)
		names := make([]string, 12)
		for i := range names {
			names[i] = fmt.Sprint("jobs", i)
			s.want(201, "PUT", queues+names[i], "{}")
			consumers.Args = append(consumers.Args, "https://"+s.sqs+"/000000000000/"+names[i])
		}
		consumers.Env = append(consumers.Environ(), "NODE_EXTRA_CA_CERTS="+filepath.Join(s.dir, "ca.crt"),
			"AWS_REGION=us-east-1", "AWS_ACCESS_KEY_ID=test", "AWS_SECRET_ACCESS_KEY=test")
		consumers.Stderr = s.Output()
		parts.Launch(s, consumers)

		metrics := func(node int) string {
			_, text := s.do(s.request(s.Context(), "GET", backends[node].api+"/metrics", "", ""))
			return text
		}
		var leader int
		await.Until(s, "every consumer waits", func() bool {
			for leader = range nodes {
				text := metrics(leader)
				isIdle := func(name string) bool {
					return !strings.Contains(text, `spoolraft_queue_waiting_receives{queue="`+name+`",spool="default"} 1`)
				}
				if strings.Contains(text, "spoolraft_raft_is_leader 1") && !slices.ContainsFunc(names, isIdle) {
					return true
				}
			}
			return false
		})
		nodes[(leader+1)%3].Signal(s, syscall.SIGSTOP)

		// Without their own timeout for SQS, the proxies would wait three or eleven minutes.
		ctx, cancel := context.WithTimeout(s.Context(), 2*time.Minute)
		defer cancel()
		direct := func(method, path, body string) string {
			status, text := s.do(s.request(ctx, method, backends[leader].api+path, "shop", body))
			if ctx.Err() != nil {
				s.Fatalf("a consumer still waits: %s got %d %s", path, status, text)
			}
			return text
		}
		for _, name := range names {
			direct("POST", queues+name+"/send", "x")
		}
		for _, name := range names {
			await.UntilState(s, name+" is consumed", func() (bool, string) {
				text := direct("GET", queues+name, "")
				return strings.Contains(text, `"ackedTotal":1`), text
			})
		}
	})
}

// startCluster starts three nodes with TLS and the SQS API.
func (s *site) startCluster() (nodes []*parts.Node, backends [3]backend) {
	nodes = parts.NewNodes(s, parts.Build(s), s.dir, 3)
	for i, n := range nodes {
		backends[i] = backend{parts.FreeAddress(s), parts.FreeAddress(s)}
		n.Flags = []string{"--insecure-any-key", "--log-level", "error", "--tls", s.dir, "--https", backends[i].api, "--sqs", backends[i].sqs}
		n.Start(s)
	}
	for _, n := range nodes {
		n.AwaitReady(s)
	}
	return nodes, backends
}

// installConsumers installs testdata/consumers.mjs beside the libraries of the SQS tests, and returns its path.
func installConsumers(s *site) string {
	dir := s.TempDir()
	const script = `cp ../sqs/clients/javascript/package*.json testdata/consumers.mjs "$1" && "$2" --prefix "$1" ci --ignore-scripts --no-audit --no-fund`
	install := exec.Command("sh", "-c", script, "sh", dir, testtool.Need(s, testtool.NPM))
	install.Env = testtool.Unhidden()
	if out, err := install.CombinedOutput(); err != nil {
		s.Fatalf("%v: %s", err, out)
	}
	return filepath.Join(dir, "consumers.mjs")
}
