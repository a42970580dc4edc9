//go:build docker

package compose

import (
	"fmt"
	"net/http"
	"sync"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

// progress is the number of sends that each producer must complete during a fault. A producer starts each
// send at the next node in turn, so this many sends try every node several times.
const progress = 9

// Producers send keyed messages while containers are killed, paused and disconnected.
// Afterwards, every node must return the same id for each key, and each message must be stored
// exactly once. In the tier of CI, the only fault is a killed leader.
func TestCompose(t *testing.T) {
	p, thorough := start(t), testtier.Runs(testtier.All)
	var harness sync.WaitGroup
	defer harness.Wait()
	if thorough {
		harness.Go(func() { t.Run("fault harness", p.testHarness) }) // Both clusters mostly wait.
	}
	p.awaitReady()
	await.UntilState(p.t, "the queue created", func() (bool, string) {
		a, err := p.call("n1", http.MethodPut, queuePath, []byte(`{"dedupWindowSeconds":3600}`))
		return err == nil && (a.status == http.StatusCreated || a.status == http.StatusConflict), fmt.Sprintf("%d %s %v", a.status, a.body, err)
	})
	producers := []*producer{p.produce("a"), p.produce("b")}
	through := func() {
		t.Helper()
		for _, r := range producers {
			r.awaitProgress(progress)
		}
	}
	through()

	leader := p.leader()
	p.log("kill the leader, %s", leader)
	p.mustRun("docker", "kill", p.containers[leader])
	through()
	p.mustRun("docker", "start", p.containers[leader])
	p.awaitReady()

	if thorough {
		p.disturb(through)
	}

	ids := map[string]string{}
	for _, r := range producers {
		for key, id := range r.stop(t) {
			ids[key] = id
		}
	}
	p.log("%d keys sent", len(ids))
	p.checkRemembered(ids)
	p.checkStored(ids)
	if !thorough {
		return
	}
	p.log("checked; now in place of the hosted service's image")
	p.dropIn()
	p.log("now encrypted, and with keys")
	p.encrypt()
	p.log("done")
}

// disturb applies the faults other than a killed leader, and calls through during each.
func (p *project) disturb(through func()) {
	leader := p.leader()
	p.log("pause the leader, %s", leader)
	p.mustRun("docker", "pause", p.containers[leader])
	through()
	p.mustRun("docker", "unpause", p.containers[leader])
	p.awaitReady()

	leader = p.leader()
	p.log("cut the leader, %s, off", leader)
	p.cut(leader, through)
	p.awaitReady()

	p.log("kill a majority")
	p.mustRun("docker", "kill", p.containers["n1"], p.containers["n2"])
	p.mustRun("docker", "start", p.containers["n1"])
	through()
	p.mustRun("docker", "start", p.containers["n2"])
	p.awaitReady()

	p.log("stop all, gently, and start again")
	p.run("restart", "--timeout", "30")
	p.awaitReady()
	through()
}

// cut disconnects a container from its network, runs the "meanwhile" callback, and reconnects the
// container with a new address.
func (p *project) cut(service string, meanwhile func()) {
	p.t.Helper()
	container := p.containers[service]
	network := p.name + "_cluster"
	address := func() string {
		return p.mustRun("docker", "inspect", "--format", "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}", container)
	}
	before := address()
	p.mustRun("docker", "network", "disconnect", network, container)
	meanwhile()
	for after := before; after == before; {
		// Start another container that takes the freed address, as would eventually happen in
		// production.
		placeholder := p.mustRun("docker", "run", "--detach", "--network", network, "--no-healthcheck",
			p.name+":test", "dev", "--listen", "127.0.0.1:0")
		defer func() { p.mustRun("docker", "rm", "--force", "--volumes", placeholder) }()
		p.mustRun("docker", "network", "connect", "--alias", service, network, container)
		if after = address(); after == before {
			p.mustRun("docker", "network", "disconnect", network, container)
		}
		p.log("%s is back at %s, was at %s", service, after, before)
	}
}

// checkRemembered sends a message again for every deduplication key in ids, and verifies that the response
// has the id of the original message.
func (p *project) checkRemembered(ids map[string]string) {
	p.t.Helper()
	n := 0
	for key, id := range ids {
		a := p.settled(n, queuePath+"/send", []byte(key), "Spooler-Dedup-String", key)
		n++
		if a.status != http.StatusOK || a.header.Get("Spooler-Message-Id") != id {
			p.t.Errorf("%s again: %d, id %q, want 200 and %q", key, a.status, a.header.Get("Spooler-Message-Id"), id)
		}
	}
}

// checkStored receives and acks messages until it has received every expected id. Each message's payload
// must equal its key. If a response is lost, the message is redelivered when its lease expires.
func (p *project) checkStored(ids map[string]string) {
	p.t.Helper()
	left := map[string]string{} // the key of each id that is still expected
	for key, id := range ids {
		left[id] = key
	}
	if len(left) != len(ids) {
		p.t.Errorf("%d keys have only %d ids", len(ids), len(left))
	}
	n := 0
	await.UntilState(p.t, "everything received", func() (bool, string) {
		for n++; ; n++ {
			a := p.settled(n, queuePath+"/recv?waitSeconds=0", nil)
			if a.status == http.StatusNoContent {
				return len(left) == 0, fmt.Sprintf("%d missing: %v", len(left), left)
			}
			id := a.header.Get("Spooler-Message-Id")
			if key, ok := left[id]; a.status != http.StatusOK || !ok || key != string(a.body) {
				p.t.Fatalf("a receive answered %d, id %q, payload %q; the key of it is %q", a.status, id, a.body, key)
			}
			b := p.settled(n, "/v1/spools/default/ack", nil, "Spooler-Lease", a.header.Get("Spooler-Lease"))
			if b.status != http.StatusNoContent && !(b.uncertain && b.status == http.StatusGone) {
				p.t.Fatalf("ack of %s: %d %s", id, b.status, b.body)
			}
			delete(left, id)
		}
	})
}
