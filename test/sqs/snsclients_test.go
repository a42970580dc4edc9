package sqs

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/sns"

	"github.com/spoolraft/spoolraft/test/support/testtier"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

// TestClientsOfSNS runs the SNS commands of clients/README.md.
func TestClientsOfSNS(t *testing.T) {
	t.Parallel()
	all := []client{{name: "boto3", install: pythonScript("topics.py")}, {name: "javascript", install: javascript}}
	if *allClients {
		all = append(all, client{name: "java-spring", install: java})
		t.Run("opentofu", testOpenTofu)
		t.Run("redeployments", testRedeployments)
	}
	for _, c := range all {
		t.Run(c.name, func(t *testing.T) {
			s, _ := connect(t).inNewSpool("")
			p := s.start(c)
			p.ask("fanout orders", "fanned out")
			s.dropPublishResponses(func(topic *topic, bodies ...string) {
				p.ask("publish "+*topic.arn+" "+strings.Join(bodies, " "), "published")
			})
		})
	}
}

func TestCeleryBroadcastsToEveryWorker(t *testing.T) {
	testtier.Need(t, testtier.All, "runs a further Python client")
	s, _ := connect(t).inNewSpool("")
	s.start(client{install: pythonScript("topics.py")}).ask("broadcast news", "news news")
}

// This test does not run the frameworks themselves. Instead, boto3 makes the requests that each framework
// would make.
func TestRequestsOfOtherFrameworks(t *testing.T) {
	testtier.Need(t, testtier.All, "runs a further Python client")
	s, _ := connect(t).inNewSpool("")
	p := s.start(client{install: pythonScript("frameworks.py")})
	for _, framework := range []string{"masstransit", "nservicebus", "dapr", "brighter", "watermill"} {
		p.ask(framework, "replayed")
	}
}

var tenantBacklog = flag.Int("tenant-backlog", 1000, "the number of messages that the large tenant has waiting; at least 200")

func TestTenantsShareTenConsumers(t *testing.T) {
	testtier.Need(t, testtier.All, "runs a further Python client")
	s := connect(t)
	p := s.start(client{install: pythonScript("tenants.py")})
	behind, busy := s.standard(), s.standard()
	behind.fill("a", *tenantBacklog)
	p.ask("newcomer "+*behind.url, "b is among the next ten grants")
	busy.fill("a", 200)
	busy.fill("b", 200)
	p.ask("share "+*busy.url, "b got most deliveries")
}

// fill sends count messages for a tenant, after rounding count up to a multiple of 100. The body of each
// message is the tenant's name.
func (q *queue) fill(tenant string, count int) {
	q.Helper()
	const senders, batchSize = 10, 10
	batch := q.entries(slices.Repeat([]string{tenant}, batchSize)...)
	for i := range batch.Entries {
		batch.Entries[i].MessageGroupId = &tenant
	}
	done := make(chan error, senders)
	for range senders {
		go func() {
			var err error
			for sent := 0; sent < count && err == nil; sent += senders * batchSize {
				_, err = q.SendMessageBatch(q.Context(), batch)
			}
			done <- err
		}()
	}
	for range senders {
		check(q, <-done)
	}
	type row struct {
		Name    string
		Waiting int
	}
	var listing struct{ Items []row }
	q.node.v1(q, "GET", q.nativePath()+"/tenants", "").decode(q, &listing)
	if !slices.ContainsFunc(listing.Items, func(r row) bool { return r.Name == tenant && r.Waiting >= count }) {
		q.Fatalf("the tenants are %v, but %s should have %d messages waiting", listing.Items, tenant, count)
	}
}

// testOpenTofu applies, checks and destroys the OpenTofu configuration in clients/opentofu. That
// configuration leaves the AWS provider block empty, so the endpoint and credentials come from the
// environment.
func testOpenTofu(t *testing.T) {
	s, _ := connect(t).inNewSpool("")
	dir := filepath.Dir(filepath.Dir(testtool.Need(t, testtool.OpenTofu)))
	work := t.TempDir()
	check(t, os.CopyFS(work, os.DirFS("clients/opentofu")))
	tofu := func(args ...string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), filepath.Join(dir, "bin", "tofu"), append(args, "-no-color", "-input=false")...)
		cmd.Dir, cmd.Env = work, s.environment()
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("tofu %s: %v\n%s", args[0], err, out)
		}
	}
	tofu("init", "-plugin-dir="+filepath.Join(dir, "plugins"))
	tofu("apply", "-auto-approve")
	tofu("plan", "-detailed-exitcode") // The plan fails if any resource differs from the configuration.
	orders, billing := s.createTopic("orders"), &queue{s, "billing", new("billing")}
	orders.publish(`{"type": "sent"}`)
	orders.publish(`{"type": "paid"}`)
	billing.receive(10, `{"type": "paid"}`)
	tofu("destroy", "-auto-approve")
	equal(t, "topics", len(do(t, s.sns().ListTopics, &sns.ListTopicsInput{}).Topics), 0)
}
