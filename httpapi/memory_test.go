package httpapi

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/budget"
)

// slowBroker blocks each command until the test releases it.
type slowBroker struct {
	*fakeBroker
	begun chan struct{}
	let   chan struct{}
}

func (b *slowBroker) Do(ctx context.Context, c *fsm.Command) (fsm.Result, error) {
	b.begun <- struct{}{}
	<-b.let
	return b.fakeBroker.Do(ctx, c)
}

func (b *slowBroker) Receive(ctx context.Context, spool, queue string) (fsm.Result, error) {
	b.begun <- struct{}{}
	<-b.let
	return b.fakeBroker.Receive(ctx, spool, queue)
}

func (b *slowBroker) ReceiveMany(ctx context.Context, spool, queue string, count, maxBytes uint32) (fsm.Result, error) {
	b.begun <- struct{}{}
	<-b.let
	return b.fakeBroker.ReceiveMany(ctx, spool, queue, count, maxBytes)
}

// TestSmallBatchReceivesReserveLittleMemory checks that many batch receives with max=1 can run at once
// under one API key. This matters because even a worker that handles one message at a time uses batch
// receives, and many such workers can share a key.
func TestSmallBatchReceivesReserveLittleMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size, fit = 10_000, 40
		b := &slowBroker{&fakeBroker{}, make(chan struct{}, fit), make(chan struct{})}
		defer close(b.let)
		s := newTestServer(t, b, func(c *Config) {
			c.MaxPayloadBytes = size
			c.Memory = budget.New(fit*size*responsesDivisor, func() int64 { return 0 })
		})
		for range fit / 2 {
			go do(s, http.MethodPost, testQueue+"/recv-batch?max=1", "")
		}
		if synctest.Wait(); len(b.begun) != fit/2 {
			t.Errorf("%d of %d receives have begun", len(b.begun), fit/2)
		}
	})
}

// TestRequestsShareTheMemory checks that request bodies and responses wait for memory, and that a request
// is rejected if the wait takes too long. Bodies and responses have independent pools.
func TestRequestsShareTheMemory(t *testing.T) {
	const size, fit, requests = 10_000, 3, 5
	for _, test := range []struct {
		request, body string
		part          int64
	}{
		{"/send", strings.Repeat("x", size), bodiesDivisor},
		{"/recv", "", responsesDivisor},
	} {
		t.Run(test.request, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := &slowBroker{&fakeBroker{}, make(chan struct{}, 2*requests), make(chan struct{})}
				s := newTestServer(t, b, func(c *Config) {
					c.MaxPayloadBytes = size
					c.Memory = budget.New(fit*size*test.part, func() int64 { return 0 })
				})
				statuses := make(chan int, 2*requests)
				for range requests {
					go func() { statuses <- do(s, http.MethodPost, testQueue+test.request, test.body).Code }()
				}
				synctest.Wait()
				if len(b.begun) != fit {
					t.Errorf("%d calls are under way where there is room for %d", len(b.begun), fit)
				}
				b.let <- struct{}{}
				synctest.Wait()
				if len(b.begun) != fit+1 || len(statuses) != 1 {
					t.Errorf("after one ended %d have begun", len(b.begun))
				}
				<-statuses
				if status := <-statuses; status != http.StatusServiceUnavailable {
					t.Errorf("a call that found no room in time is answered %d", status)
				}
				close(b.let)
				for range requests - 2 {
					if status := <-statuses; status/100 != 2 {
						t.Errorf("a call that there was room for is answered %d", status)
					}
				}
			})
		})
	}
}

// interruptible is a response writer that aborts reads of the request body when the read deadline is set
// to the past.
type interruptible struct {
	http.ResponseWriter
	body *io.PipeReader
}

func (w interruptible) SetReadDeadline(at time.Time) error {
	if at.Before(time.Now()) {
		w.body.Close()
	}
	return nil
}

// upload starts a request whose body the test writes. A length of -1 means a chunked body.
func upload(h http.Handler, r *http.Request, length int64) (body *io.PipeWriter, status <-chan int) {
	in, body := io.Pipe()
	r.Body = in
	r.ContentLength = length
	done := make(chan int, 1)
	go func() {
		w := httptest.NewRecorder()
		h.ServeHTTP(interruptible{w, in}, r)
		r.Body.Close()
		done <- w.Code
	}()
	return body, done
}

// TestStalledUploads stalls uploads partway through their bodies, and checks which other requests must
// wait for memory as a result.
func TestStalledUploads(t *testing.T) {
	const share = 1 << 20
	native := func(s *Server) (http.Handler, *http.Request) {
		return s, newRequest("POST", testQueue+"/send-batch", "", header{"Authorization", "Bearer all-key"})
	}
	sqs := func(s *Server) (http.Handler, *http.Request) { return s.SQSHandler(), sqsRequest("SendMessage", "") }
	for name, test := range map[string]struct {
		request      func(*Server) (http.Handler, *http.Request)
		length, sent int64
		sameKeyWaits bool // whether a send with the same API key must wait until a stalled upload is interrupted
	}{
		"chunked":            {native, -1, 11, false},
		"declared":           {native, minBatchBytes, 10_000, false},
		"SQS":                {sqs, 7 << 20, 10_000, false},
		"beyond a share":     {native, minBatchBytes, 3 * share, true},
		"SQS beyond a share": {sqs, 7 << 20, 3 * share, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newTestServer(t, newLocalBroker(), func(c *Config) {
					c.Memory, c.SQS = budget.New(share*bodiesDivisor, func() int64 { return 0 }), &SQSConfig{}
				})
				newQueue(t, s, "")
				for range 4 {
					h, r := test.request(s)
					body, status := upload(h, r, test.length)
					go body.Write(make([]byte, test.sent))
					defer func() {
						body.CloseWithError(io.ErrUnexpectedEOF)
						<-status
					}()
					synctest.Wait()
				}
				// Each upload can hold the key's share for a second. A send that began at the same instant could reach
				// its deadline just as the fourth is interrupted.
				time.Sleep(time.Millisecond) // This is virtual time.
				payload, begun := strings.Repeat("x", 200_000), time.Now()
				wantStatus(t, do(s, "POST", testQueue+"/send", payload, "Authorization", "Bearer other-key"), 201)
				batch, status := upload(s, newRequest("POST", testQueue+"/send-batch", "", header{"Authorization", "Bearer other-key"}), -1)
				fmt.Fprintf(batch, `{"items": [{"payload": %q}]}`, payload)
				batch.Close()
				if got := <-status; got != 200 {
					t.Errorf("another key's chunked batch got %d", got)
				}
				if time.Since(begun) > 0 { // This is virtual time.
					t.Error("another key's send waited")
				}
				wantStatus(t, do(s, "POST", testQueue+"/send", payload, "Authorization", "Bearer all-key"), 201)
				if waited := time.Since(begun) > 0; waited != test.sameKeyWaits {
					t.Errorf("the same key's send waited: %t", waited)
				}
			})
		})
	}
}

func TestASmallNodeTakesTheBatchesThatFit(t *testing.T) {
	item := `{"payload": "` + strings.Repeat("x", 1<<20-100) + `"},`
	for _, test := range []struct {
		usedMiB, bodyMiB int
		chunked          bool
		want             int
	}{{20, 12, false, 200}, {20, 12, true, 200}, {52, 9, false, 200}, {52, 12, false, 503}, {52, 12, true, 503}, {0, 25, false, 413}} {
		used := int64(60 << 20) // This measurement is outdated when the batch arrives.
		s := newTestServer(t, newLocalBroker(), func(c *Config) { c.Memory = budget.New(64<<20, func() int64 { return used }) })
		newQueue(t, s, "")
		used = int64(test.usedMiB) << 20
		text := `{"items": [` + strings.Repeat(item, test.bodyMiB) + `{"payload": ""}]}`
		length := int64(len(text))
		if test.chunked {
			length = -1
		}
		body, status := upload(s, newRequest("POST", testQueue+"/send-batch", "", nil), length)
		io.WriteString(body, text)
		body.Close()
		if got := <-status; got != test.want {
			t.Errorf("%+v: got %d", test, got)
		}
	}
}

func TestALongBodyDoesNotTakeTwiceItsSize(t *testing.T) {
	s := newTestServer(t, newLocalBroker(), func(c *Config) { c.Memory = budget.New(64<<20, func() int64 { return 0 }) })
	newQueue(t, s, "")
	text := []byte(`{"items": [{"payload": "first"},` + strings.Repeat(" ", 9<<20-100) + `{"payload": "last"}]}`)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	body, status := upload(s, newRequest("POST", testQueue+"/send-batch", "", nil), int64(len(text)))
	body.Write(text)
	body.Close()
	got := <-status
	runtime.ReadMemStats(&after)
	if taken := after.TotalAlloc - before.TotalAlloc; got != http.StatusOK || taken > 15<<20 {
		t.Errorf("the batch got %d, and took %d KiB", got, taken>>10)
	}
}

func TestAStalledUploadIsCountedWithItsWholeBuffer(t *testing.T) {
	const length = 6 << 20
	synctest.Test(t, func(t *testing.T) {
		s := newTestServer(t, newLocalBroker(), func(c *Config) { c.Memory = budget.New(256<<20, func() int64 { return 0 }) })
		newQueue(t, s, "")
		body, status := upload(s, newRequest("POST", testQueue+"/send-batch", "", nil), length)
		body.Write(make([]byte, length*6/10))
		synctest.Wait()
		if held := s.bodies.Held(); held != length {
			t.Errorf("%d bytes are counted", held)
		}
		body.CloseWithError(io.ErrUnexpectedEOF)
		<-status
	})
}

// TestInterleavedUploads checks that bodies arrive intact, although together they exceed the pool
// and each is read in pieces.
func TestInterleavedUploads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTestServer(t, newLocalBroker(), func(c *Config) { c.Memory = budget.New(4<<20, func() int64 { return 0 }) })
		newQueue(t, s, "")
		unseen := make(map[string]bool)
		var statuses []<-chan int
		for i, size := range []int{4095, 4096, 4097, 4096 + pieceBytes, 4097 + pieceBytes, 300_000, defaultMaxPayloadBytes} {
			for _, length := range []int64{int64(size), -1} {
				payload := strings.Repeat(fmt.Sprint(i, length, ";"), size)[:size]
				unseen[payload] = true
				body, status := upload(s, newRequest("POST", testQueue+"/send", "", nil), length)
				statuses = append(statuses, status)
				go func() {
					defer body.Close()
					for part := range slices.Chunk([]byte(payload), 10_000) {
						body.Write(part)
						time.Sleep(time.Millisecond) // This is virtual time.
					}
				}()
			}
		}
		for _, status := range statuses {
			if got := <-status; got != 201 {
				t.Errorf("an upload got %d", got)
			}
		}
		for range statuses {
			delete(unseen, do(s, "POST", testQueue+"/recv?waitSeconds=0", "").Body.String())
		}
		if len(unseen) > 0 {
			t.Errorf("%d payloads were not received as they were sent", len(unseen))
		}
		time.Sleep(time.Second) // This virtual time lets the writing goroutines finish.
	})
}

// slowReads also blocks each query, and then fails it.
type slowReads struct{ slowBroker }

func (b *slowReads) Read(context.Context, fsm.Query) (fsm.QueryResult, error) {
	b.begun <- struct{}{}
	<-b.let
	return fsm.QueryResult{}, fsm.ErrNoLeader
}

func TestInspectionsWaitForMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size, fit, requests = 10_000, 3, 5
		b := &slowReads{slowBroker{&fakeBroker{}, make(chan struct{}, requests), make(chan struct{})}}
		s := newTestServer(t, b, func(c *Config) {
			c.MaxPayloadBytes = size
			c.Memory = budget.New(fit*size*responsesDivisor, func() int64 { return 0 })
		})
		for range requests {
			go do(s, http.MethodPost, spoolURL+"/inspect", "", headerHandle, sealed(fsm.Handle))
		}
		if synctest.Wait(); len(b.begun) != fit {
			t.Errorf("%d reads are under way where there is room for %d", len(b.begun), fit)
		}
		close(b.let)
		if synctest.Wait(); len(b.begun) != requests {
			t.Errorf("only %d of %d reads got their turn", len(b.begun), requests)
		}
	})
}
