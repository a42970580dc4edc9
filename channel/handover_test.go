package channel_test

import (
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spoolraft/spoolraft/channel"
)

func TestKeysMoveFromMemoryToTheStoreWithTheRestOfTheirWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const keys = 1_500 // more than one batch
		r := newRig(t, httpStep)
		r.env.Memory = channel.NewMemoryStore(r.clock.Now)
		c, err := channel.Parse([]byte(`{` + dedup + `, ` + httpStep + `}`))
		if err != nil {
			t.Fatal(err)
		}
		r.channels["in"] = channel.New("in", c, r.env.Memory, r.env)
		for i := range keys {
			r.ok(keyed(fmt.Sprint(i)))
		}
		r.clock.Advance(20 * time.Second)

		handedOver := make(chan struct{})
		r.server = func(*http.Request) (int, string) { // the store recovers while a delivery runs
			r.add("in", dedup, httpStep)
			r.refused(keyed("0"), 409, "duplicate")
			r.refused(keyed("running"), 409, "in_flight")
			r.store.fail("claim", 3)
			go func() { r.channels["in"].HandOver(t.Context()); close(handedOver) }()
			time.Sleep(10 * time.Second)
			return 200, ""
		}
		r.ok(keyed("running"))
		<-handedOver

		r.env.Memory = nil // simulate a restart
		r.server = func(*http.Request) (int, string) { return 200, "" }
		r.clock.Advance(39 * time.Second)
		for i := range keys {
			r.refused(keyed(fmt.Sprint(i)), 409, "duplicate")
		}
		r.clock.Advance(time.Second)
		r.ok(keyed("0"))
		r.refused(keyed("running"), 409, "duplicate")
	})
}
