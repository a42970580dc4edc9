package httpapi

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/apikey"
	"github.com/spoolraft/spoolraft/internal/budget"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// pausingBroker takes a while for each call that stores messages, and counts them.
type pausingBroker struct {
	*localBroker
	pause  func()
	stored atomic.Int64
}

func (b *pausingBroker) Do(ctx context.Context, c *fsm.Command) (fsm.Result, error) {
	if c.Op == fsm.OpSend {
		return b.DoAll(ctx, []fsm.Command{*c})[0].Result, nil
	}
	return b.localBroker.Do(ctx, c)
}

func (b *pausingBroker) DoAll(ctx context.Context, cs []fsm.Command) []fsm.Outcome {
	if cs[0].Op != fsm.OpSend {
		return b.localBroker.DoAll(ctx, cs)
	}
	b.stored.Add(int64(len(cs)))
	b.pause()
	return make([]fsm.Outcome, len(cs))
}

func newPausingServer(t *testing.T, memory int64, commitTime time.Duration) (*Server, *pausingBroker) {
	b := &pausingBroker{localBroker: newLocalBroker(), pause: func() { time.Sleep(commitTime) }} // This is virtual time.
	s := newTestServer(t, b, withMemory(memory))
	newQueue(t, s, "")
	return s, b
}

func batchOfItems(count int, item string) string {
	return `{"items":[` + strings.Repeat(item+",", count-1) + item + "]}"
}

// tryWithin makes a request as a client that leaves after the timeout. It returns the status, or 0 after a timeout.
func tryWithin(s *Server, path, body string, timeout time.Duration) (status int) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	w := httptest.NewRecorder()
	s.ServeHTTP(w, newRequest("POST", path, body, nil).WithContext(ctx))
	if ctx.Err() != nil {
		return 0
	}
	return w.Code
}

// overloads are requests of which a node with overloadedMemory can carry out four at a time.
var overloads = map[string]struct{ path, body string }{
	"items":  {testQueue + "/send-batch", batchOfItems(50, `{"payload":"x"}`)},
	"bodies": {testQueue + "/send", strings.Repeat("x", 50<<10)},
}

const overloadedMemory = 4 * 50 * batchItemBytes * itemsDivisor

// TestAnOverloadCostsNoConfirmations counts the responses that reach their clients, which time out and retry.
func TestAnOverloadCostsNoConfirmations(t *testing.T) {
	const commitTime, clientTimeout, during = time.Second, 10 * time.Second, time.Minute
	const atOnce = 4
	const best, saturating = atOnce * int64(during/commitTime), atOnce * int(clientTimeout/commitTime)
	for name, load := range overloads {
		for _, times := range []int{2, 5, 10} {
			synctest.Test(t, func(t *testing.T) {
				s, _ := newPausingServer(t, overloadedMemory, commitTime)
				var confirmed, unanswered atomic.Int64
				var producers sync.WaitGroup
				end := time.Now().Add(during)
				for range times * saturating {
					producers.Go(func() {
						for time.Now().Before(end) {
							switch tryWithin(s, load.path, load.body, clientTimeout) {
							case http.StatusServiceUnavailable:
								time.Sleep(time.Second)
							case 0:
								unanswered.Add(1)
							default:
								confirmed.Add(1)
							}
						}
					})
				}
				producers.Wait()
				if confirmed.Load() < best*8/10 || unanswered.Load() > 0 {
					t.Errorf("%s at %d times the load: %d of %d were confirmed, and %d timed out", name, times, confirmed.Load(), best, unanswered.Load())
				}
			})
		}
	}
}

// saturate keeps the node busy with so many requests, for one commit.
func saturate(s *Server, path, body string, count int) {
	for range count {
		go tryWithin(s, path, body, time.Hour)
		synctest.Wait()
	}
}

func TestWorkWhoseClientHasLeftIsDropped(t *testing.T) {
	const commitTime = admissionTimeout - time.Second
	for name, load := range overloads {
		synctest.Test(t, func(t *testing.T) {
			s, b := newPausingServer(t, overloadedMemory, commitTime)
			saturate(s, load.path, load.body, 4)
			before := b.stored.Load()
			tryWithin(s, load.path, load.body, commitTime-time.Second)
			time.Sleep(2 * commitTime)
			if b.stored.Load() != before {
				t.Errorf("%s: the request was carried out", name)
			}
		})
	}
}

// The request waits for the memory of its body, and then for that of its items.
func TestAllWaitsShareOneDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := newPausingServer(t, overloadedMemory, time.Hour)
		key := ownerOf(apikey.DigestOf("test-key"))
		bodies := budget.Reservation{Pool: s.bodies, Owner: key}
		items := budget.Reservation{Pool: s.items, Owner: key}
		bodies.Set(overloadedMemory)
		items.Set(overloadedMemory)
		defer items.Set(0)
		time.AfterFunc(admissionTimeout-time.Second, func() { bodies.Set(0) })
		begun := time.Now()
		w := do(s, "POST", testQueue+"/send-batch", batchOfItems(1000, `{"payload":"x"}`))
		if took := time.Since(begun); w.Code != 503 || took != admissionTimeout || !strings.Contains(w.Body.String(), "items of batches") {
			t.Errorf("after %v: %d %s", took, w.Code, w.Body)
		}
	})
}

func TestASlowUploadCanStillWaitForAdmission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		load := overloads["items"]
		s, _ := newPausingServer(t, overloadedMemory, admissionTimeout-time.Second)
		body, status := upload(s, newRequest("POST", load.path, "", nil), int64(len(load.body)))
		time.Sleep(2 * admissionTimeout)
		saturate(s, load.path, load.body, 4)
		if _, err := io.WriteString(body, load.body); err != nil {
			t.Fatal(err)
		}
		if got := <-status; got != http.StatusOK {
			t.Errorf("the upload got %d", got)
		}
	})
}

// TestARefusedCallKeepsItsPlace has a backlog of more than the deadline, so that many attempts are refused.
func TestARefusedCallKeepsItsPlace(t *testing.T) {
	const clients, calls, atOnce, commitTime, retryPause = 32, 10, 4, time.Second, time.Second
	const backlog = clients / atOnce * commitTime
	for name, load := range overloads {
		synctest.Test(t, func(t *testing.T) {
			s, _ := newPausingServer(t, overloadedMemory, commitTime)
			call := func(random *rand.Rand) time.Duration {
				for begun := time.Now(); ; time.Sleep(retryPause + time.Duration(random.Int64N(int64(retryPause)))) {
					r := newRequest("POST", load.path, load.body, nil)
					r.Header.Set(headerWaited, strconv.FormatInt(time.Since(begun).Milliseconds(), 10))
					w := httptest.NewRecorder()
					s.ServeHTTP(w, r)
					if w.Code != http.StatusServiceUnavailable {
						return time.Since(begun)
					}
				}
			}
			var running sync.WaitGroup
			for seed := range uint64(clients) {
				running.Go(func() {
					random := rand.New(rand.NewPCG(seed, 0))
					for range calls {
						if took := call(random); took > 2*backlog {
							t.Errorf("%s: a call took %v behind a backlog of %v", name, took, backlog)
						}
					}
				})
			}
			running.Wait()
		})
	}
}

func TestSettlementsPassWaitingSends(t *testing.T) {
	for name, load := range overloads {
		synctest.Test(t, func(t *testing.T) {
			s, _ := newPausingServer(t, overloadedMemory, time.Minute)
			saturate(s, load.path, load.body, 20)
			begun := time.Now()
			w := do(s, "POST", "/v1/spools/default/settle-batch", batchOfItems(80, `{"op":"renew","lease":"`+strings.Repeat("A", 60)+`"}`))
			if took := time.Since(begun); w.Code != http.StatusOK || took > 0 {
				t.Errorf("%s: after %v: %d %s", name, took, w.Code, w.Body)
			}
			time.Sleep(time.Minute)
		})
	}
}

// TestSettlementsPassACrowdOfSends lets a key's sends take all its connections, or all its memory for requests.
func TestSettlementsPassACrowdOfSends(t *testing.T) {
	for name, limit := range map[string]func(*Config){
		"connections": func(c *Config) { c.MaxConnections = 10 },
		"memory":      func(c *Config) { c.Memory = budget.New(4<<20, func() int64 { return 4 << 20 }) },
	} {
		t.Run(name, func(t *testing.T) {
			b := &pausingBroker{localBroker: newLocalBroker(), pause: func() { <-t.Context().Done() }}
			s := newTestServer(t, b, limit)
			newQueue(t, s, "")
			b.apply(fsm.Command{Op: fsm.OpSend, Spool: "default", Queue: "orders"})
			lease := do(s, "POST", testQueue+"/recv", "").Header().Get(headerLease)
			addr, _ := listen(t, s)
			for sends, refused := int64(1), false; !refused; sends++ {
				got := start(t.Context(), "POST", "http://"+addr+testQueue+"/send", "x")
				await.Until(t, fmt.Sprint("send ", sends, " waits or is refused"), func() bool { return b.stored.Load() == sends || len(got) > 0 })
				refused = len(got) > 0
			}
			for _, settlement := range []string{"renew", "ack"} {
				got := <-start(t.Context(), "POST", "http://"+addr+"/v1/spools/default/"+settlement, "", headerLease, lease)
				if got.status != http.StatusNoContent {
					t.Errorf("%s: %+v", settlement, got)
				}
			}
		})
	}
}
