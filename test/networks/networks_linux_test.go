package networks

import (
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/parts"
)

// promisedTime is the time within which a quorum of good nodes must accept sends again.
const promisedTime = 30 * time.Second

// faults break the network of the leader's host.
var faults = map[string]func(s *site, leader *host){
	"large-packets-lost": func(s *site, leader *host) {
		const large = "meta length gt 1400"
		s.drop(leader, large)
		for _, h := range s.hosts {
			s.drop(h, "ip saddr "+leader.ip+" "+large)
		}
	},
	"peer-port-closed": func(s *site, leader *host) { s.drop(leader, fmt.Sprint("tcp dport ", peerPort)) },
	"connections-forgotten": func(s *site, leader *host) {
		connections := s.run(leader.namespace, fmt.Sprintf("ss -Htn state established '( sport = :%d or dport = :%[1]d )'", peerPort))
		var ports []string
		for _, match := range regexp.MustCompile(`:(\d{5})\b`).FindAllStringSubmatch(connections, -1) { // Only the callers' ports have five digits.
			ports = append(ports, match[1])
		}
		for _, h := range s.hosts {
			s.drop(h, "tcp sport { "+strings.Join(ports, ", ")+" }")
			s.drop(h, "tcp dport { "+strings.Join(ports, ", ")+" }")
		}
	},
}

// situations start a cluster, bring it into a state, and then call the fault.
var situations = map[string]func(t *testing.T, binary string, fault func(*site, *host)) *site{
	"idle": func(t *testing.T, binary string, fault func(*site, *host)) *site {
		s := newSite(t, binary)
		fault(s, s.leader())
		return s
	},
	"snapshot": func(t *testing.T, binary string, fault func(*site, *host)) *site {
		s := newSite(t, binary)
		behind := s.leaveBehind(60_000, 300)
		s.awaitUnready(behind, "installing the leader's snapshot")
		fault(s, s.leaderBeside(behind))
		s.run(s.hub, "tc qdisc del dev "+behind.name+" root") // The promise leaves out the time of a transfer that progresses.
		return s
	},
	"fetch": func(t *testing.T, binary string, fault func(*site, *host)) *site {
		s := newSite(t, binary, "--memory", "128MiB")
		behind := s.leaveBehind(500_000, 200)
		s.awaitUnready(behind, "payloads left to fetch")
		fault(s, s.leaderBeside(behind))
		return s
	},
}

// TestTwoGoodNodesKeepServing logs the time until two nodes accept sends, for each fault in each situation.
func TestTwoGoodNodesKeepServing(t *testing.T) {
	binary := program(t)
	for faultName, fault := range faults {
		for situationName, situation := range situations {
			t.Run(faultName+"/"+situationName, func(t *testing.T) {
				t.Parallel()
				took, served := situation(t, binary, fault).timeUntilServed(2 * promisedTime)
				t.Logf("two nodes accept sends: %v, after %.1f s", served, took.Seconds())
				if took > promisedTime {
					t.Errorf("the promise is %v", promisedTime)
				}
			})
		}
	}
}

func TestAnUpgradedLeaderJudgesItsLinksWithReleasedFollowers(t *testing.T) {
	binary := program(t)
	parts.NeedRelease(t)
	released, err := parts.BuildRelease(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	resigning := map[string]string{"large packets to it are lost": "meta length gt 1400", "its port is closed": fmt.Sprint("tcp dport ", peerPort)}
	for name, match := range resigning {
		t.Run("it resigns if "+name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t, released)
			s.drop(s.upgradeLeader(binary), match)
			if _, served := s.timeUntilServed(promisedTime); !served {
				t.Errorf("two nodes accept no sends within %v", promisedTime)
			}
		})
	}
	t.Run("it stays if only new connections fail", func(t *testing.T) {
		t.Parallel()
		s := newSite(t, released)
		leader := s.upgradeLeader(binary)
		s.drop(leader, fmt.Sprint("tcp dport ", peerPort, " tcp flags == syn"))
		for begun := time.Now(); time.Since(begun) < promisedTime; time.Sleep(time.Second / 2) {
			s.must(leader, "POST", queues+"q/send", noise(2000))
			if s.leader() != leader {
				t.Fatalf("%s has lost its leadership after %v", leader.name, time.Since(begun))
			}
		}
	})
}

// upgradeLeader restarts one node with another program, and makes it the leader.
func (s *site) upgradeLeader(binary string) *host {
	h := s.hosts[2]
	h.process.Stop(s.t, os.Interrupt)
	h.binary = binary
	s.start(h)
	s.awaitReady()
	s.must(h, "POST", "/v1/cluster/transfer?to="+h.name, "")
	await.Until(s.t, h.name+" leads", func() bool { return s.leader() == h })
	return h
}

func TestNodesFollowTheirMachinesToNewAddresses(t *testing.T) {
	t.Parallel()
	s := newSite(t, program(t))
	for _, h := range s.hosts {
		s.run(h.namespace, "ip addr flush dev eth0")
	}
	time.Sleep(15 * time.Second) // This is longer than a node waits once its machine has a new address.
	for i, h := range s.hosts {
		if !h.process.Running() {
			t.Fatalf("%s has exited, although its machine has no other address", h.name)
		}
		h.ip = addressOf(11 + i)
		s.run(h.namespace, "ip addr add "+h.ip+"/24 dev eth0")
	}
	for _, h := range s.hosts {
		await.Until(t, h.name+" exits", func() bool { return !h.process.Running() })
		s.start(h)
	}
	s.awaitReady()
}

// leaveBehind restarts a follower that has missed enough messages to need a snapshot, and limits it to 12 Mbit/s.
func (s *site) leaveBehind(bytes, count int) *host {
	leader := s.leader()
	behind := s.hosts[(slices.Index(s.hosts, leader)+1)%len(s.hosts)]
	s.must(leader, "PUT", queues+"old", "{}")
	behind.process.Stop(s.t, os.Interrupt)
	fill := func(queue string) {
		for range count {
			s.must(leader, "POST", queues+queue+"/send", noise(bytes))
		}
	}
	fill("old") // A leader keeps as much log as it has backlog, so there must be more log than that.
	s.must(leader, "DELETE", queues+"old?mode=force", "")
	fill("q")
	// A follower reports missing payloads only after it has applied the log, so most of q must be in the snapshot.
	// An idle node takes a snapshot when its log has grown by an eighth of the last one. A sixth of q is more than that.
	await.UntilState(s.t, "the leader's snapshot holds most of q", func() (bool, int) {
		current := s.leader()
		entries := s.appliedIndex(current) - current.snapshotIndex(s.t)
		return entries <= count/6, entries
	})
	s.run(s.hub, "tc qdisc add dev "+behind.name+" root tbf rate 12mbit burst 32k latency 50ms")
	s.start(behind)
	return behind
}

func (s *site) awaitUnready(h *host, reason string) {
	await.UntilState(s.t, h.name+" reports: "+reason, func() (bool, string) {
		_, text := s.call(h, "GET", "/readyz", "")
		return strings.Contains(text, reason), text
	})
}

// leaderBeside returns the leader, which must not be the given host.
func (s *site) leaderBeside(behind *host) *host {
	leader := s.leader()
	if leader == behind {
		s.t.Fatalf("%s leads, although it is catching up", behind.name)
	}
	return leader
}

// timeUntilServed sends 2 KB through every node twice a second, until two sends of one round have succeeded.
func (s *site) timeUntilServed(limit time.Duration) (took time.Duration, served bool) {
	begun, done := time.Now(), make(chan struct{})
	finish := sync.OnceFunc(func() { close(done) })
	for time.Since(begun) < limit {
		var stored atomic.Int64
		for _, h := range s.hosts {
			go func() {
				if status, _ := s.call(h, "POST", queues+"q/send", noise(2000)); status != http.StatusCreated {
					return
				}
				if stored.Add(1) == 2 {
					finish()
				}
			}()
		}
		select {
		case <-done:
			return time.Since(begun), true
		case <-time.After(time.Second / 2):
		}
	}
	return time.Since(begun), false
}

// noise returns text that nodes can hardly compress.
func noise(bytes int) string {
	random := make([]byte, bytes)
	rand.Read(random)
	return base64.StdEncoding.EncodeToString(random)[:bytes]
}
