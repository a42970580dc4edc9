package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/propose"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/filler"
)

// orderedBatch returns keyed sends to the queue "q" of a quarter of a MiB each.
func orderedBatch(count int) fsm.Command {
	sends, payload := make([]fsm.Command, count), filler.Text(250_000)
	for i := range sends {
		sends[i] = keyed("q", key(i), payload)
	}
	return fsm.SendInOrder(sends)
}

// The links carry 10 Mbit/s. Small requests pass a large ordered batch, and then the leader fails in the
// middle of it.
func TestALargeOrderedBatchOnSlowLinks(t *testing.T) {
	virtual(t, func(t *testing.T) {
		const sends = 48
		c := newCluster(t, 3, nil)
		leader, follower := c.leader(), c.followers()[0]
		makeQueue(t, leader, "q")
		makeQueue(t, leader, "other")
		for _, from := range c.names {
			for _, to := range c.otherNames(from) {
				c.net.Limit(from, to, 1_250_000)
			}
		}
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		batch, first := orderedBatch(sends), make(chan fsm.Result, 1)
		go func() {
			r, _ := follower.Do(ctx, &batch)
			first <- r
		}()
		for stats(t, leader, "q").Total < sends/4 {
			begun := time.Now()
			mustDo(t, follower, fsm.Command{Op: fsm.OpSend, Queue: "other"})
			if took := time.Since(begun); took > 3*time.Second {
				t.Fatalf("a small send took %v", took)
			}
		}
		leaderLosses["exits"](c, name(leader))
		confirmed := (<-first).Sent
		c.leader(name(leader))
		again, err := follower.Do(ctx, &batch)
		if err != nil || len(again.Sent) != sends || len(confirmed) == 0 {
			t.Fatalf("%d sends were confirmed, and the retry got %+v, %v", len(confirmed), again, err)
		}
		for i, sent := range again.Sent {
			if sent.ID.Message != uint64(i+1) || i < len(confirmed) && (!sent.Duplicate || sent.ID != confirmed[i].ID) {
				t.Errorf("the retry of send %d got %+v", i, sent)
			}
		}
	})
}

// The requests arrive at the same moment, so no measurement shows any of them. Only the followers are short
// of room. Nobody is known as the cause yet, so the requests that do not fit must be retried.
func TestRequestsAreChargedBeforeTheyAreProposed(t *testing.T) {
	long(t)
	t.Parallel()
	for _, on := range []string{fsm.OnDisk, fsm.OnMemory} {
		runVirtual(t, on, func(t *testing.T) {
			u := newUsage(map[string]int64{"a": 1000, "b": 64, "c": 64})
			c := newCluster(t, 3, func(name string, cfg *Config) {
				if cfg.Memory = u.memory[name]; on == fsm.OnDisk && name != "a" {
					cfg.tuning.diskSpace = func(string) (uint64, uint64, error) { return 8 << 20, 16 << 20, nil }
				}
			})
			n := c.leader()
			makeQueue(t, n, "q")
			request, fit := fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: "q", Payload: filler.Text(1_000_000)}, 3
			retry := propose.ErrDiskFull
			if on == fsm.OnMemory {
				retry = propose.ErrCritical
				u.set("b", 44)
				mustDo(t, n, fsm.Command{Op: fsm.OpCreateTopic, Topic: "t"})
				for i := range fsm.MaxSubscriptions {
					mustDo(t, n, fsm.Command{Op: fsm.OpCreateQueue, Queue: key(i)})
					mustDo(t, n, fsm.Command{Op: fsm.OpSubscribe, Topic: "t", Queue: key(i), Subscription: &fsm.Subscription{}})
				}
				request, fit = fsm.SendInOrder(slices.Repeat([]fsm.Command{{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Topic: "t"}}, 80)), 11
			}
			time.Sleep(2 * time.Second) // The members report their resources.
			var accepted atomic.Int32
			var sending sync.WaitGroup
			for range 16 {
				sending.Go(func() {
					switch r, err := n.Do(within(t), new(request)); {
					case err == nil && r.Code == fsm.CodeOK:
						accepted.Add(1)
					case err != retry:
						t.Errorf("a request got the code %d, %v", r.Code, err)
					}
				})
			}
			sending.Wait()
			if got := int(accepted.Load()); got != fit {
				t.Errorf("%d requests were accepted, want %d", got, fit)
			}
		})
	}
}

// Only the followers' disks are small, and they are not low.
func TestARequestThatCannotFitAloneNamesTheNodeWithoutRoom(t *testing.T) {
	virtual(t, func(t *testing.T) {
		n := newCluster(t, 3, func(name string, cfg *Config) {
			if name != "a" {
				cfg.tuning.diskSpace = func(string) (uint64, uint64, error) { return 5 << 19, 8 << 20, nil }
			}
		}).leader()
		makeQueue(t, n, "q")
		time.Sleep(2 * time.Second) // The members report their resources.
		r := mustDo(t, n, fsm.Command{Op: fsm.OpSend, Queue: "q", Payload: filler.Text(1_000_000)})
		if full := r.FullNode(); full == nil || full.On != fsm.OnDisk || full.Name == "a" {
			t.Errorf("a send got the code %d, %v", r.Code, full)
		}
		sendCopies(t, n, plainSend("q"), 1)
	})
}

func TestOnlyTheLargestHolderOfKeysIsRefused(t *testing.T) {
	long(t)
	virtual(t, func(t *testing.T) {
		u := newUsage(map[string]int64{"a": 8})
		c := newCluster(t, 1, func(name string, cfg *Config) { cfg.Memory = u.memory[name] })
		n := c.leader()
		makeQueue(t, n, "q")
		makeQueue(t, n, "other")
		mustDo(t, n, fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.ChannelDocument, Name: "hooks", Payload: "{}"})
		// fill adds keys until the holder is refused, and returns how many were accepted.
		fill := func(holder string, command func(key string) fsm.Command) int {
			for first := 0; first < 200_000; first += 500 {
				commands := make([]fsm.Command, 500)
				for i := range commands {
					commands[i] = command(key(first + i))
				}
				if full := n.DoAll(t.Context(), commands)[0].Result.FullNode(); full != nil {
					named := full.Name == "a" && full.On == fsm.OnMemory && full.KeysOf == holder && full.Holder == holder
					if !named || !strings.Contains(full.Holds, fmt.Sprint(first, " deduplication keys")) {
						t.Errorf("after %d keys of the %s, the refusal is %+v", first, holder, *full)
					}
					return first
				}
			}
			t.Fatalf("the %s was never refused", holder)
			return 0
		}
		claim := func(key string) fsm.Command {
			return fsm.Command{Op: fsm.OpClaim, Name: "hooks", Key: fsm.FingerprintOf(key), Owner: fsm.Owner{1}, WindowSeconds: 600, LapseMs: 1000, MaxKeys: 1_000_000}
		}
		if keys := fill("channel hooks", claim); keys < 100_000 {
			t.Errorf("the channel was refused after %d keys", keys)
		}
		if keys := fill("queue q", func(key string) fsm.Command { return keyed("q", key, "") }); keys < 10_000 {
			t.Errorf("the queue was refused after %d keys", keys)
		}
		mustDo(t, n, keyed("other", "first", ""))
		for queue, want := range map[string]bool{"": true, "q": true, "other": false} {
			a, err := n.Read(t.Context(), fsm.Query{Kind: fsm.QueryDiagnosis, Spool: fsm.DefaultSpool, Queue: queue})
			if err != nil || a.Diagnosis.LacksKeyMemory != want || want && a.Diagnosis.MostKeys != "q" {
				t.Errorf("the diagnosis of %q is %+v, %v", queue, a.Diagnosis, err)
			}
		}
		unkeyed := fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: "q"}
		for _, command := range []fsm.Command{unkeyed, keyed("other", "new", ""), claim(key(0))} {
			if r := mustDo(t, n, command); r.Code != fsm.CodeOK {
				t.Errorf("command %d for %q got %+v", command.Op, command.Queue, r)
			}
		}
		r := mustDo(t, n, fsm.SendInOrder([]fsm.Command{keyed("q", key(0), ""), unkeyed, keyed("q", "new", ""), unkeyed}))
		if len(r.Sent) != 2 || !r.Sent[0].Duplicate || r.FullNode() == nil {
			t.Errorf("an ordered send with a new key in third place got %+v", r)
		}
		mustDo(t, n, fsm.Command{Op: fsm.OpDeleteDocument, Kind: fsm.ChannelDocument, Name: "hooks"})
		await.Until(t, "the queue gets the channel's memory", func() bool { return mustDo(t, n, keyed("q", "new", "")).Code == fsm.CodeOK })
	})
}
