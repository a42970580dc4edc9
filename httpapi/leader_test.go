package httpapi

import (
	"net/http"
	"testing"
)

type leadingBroker struct {
	fakeBroker
	leads bool
}

func (b *leadingBroker) Leads() bool { return b.leads }

func TestEveryResponseSaysWhetherTheNodeLeads(t *testing.T) {
	b := &leadingBroker{}
	s := newTestServer(t, b)
	for leads, want := range map[bool]string{true: "true", false: "false"} {
		b.leads = leads
		for _, request := range [][2]string{{"POST", testQueue + "/send"}, {"HEAD", "/v1/features"}, {"GET", "/readyz"}, {"POST", spoolURL + "/ack"}} {
			if got := do(s, request[0], request[1], "").Header().Get(headerLeader); got != want {
				t.Errorf("%v: the header is %q, want %q", request, got, want)
			}
		}
	}
}

func TestTheLeaderCanBeHidden(t *testing.T) {
	s := newTestServer(t, &leadingBroker{}, func(c *Config) { c.HideLeader = true })
	if got := do(s, "POST", testQueue+"/send", "").Header().Values(headerLeader); len(got) > 0 {
		t.Errorf("the header is %q", got)
	}
}

func TestLeaderHeaderAllocatesNothing(t *testing.T) {
	c := &request{s: newTestServer(t, &leadingBroker{}), w: &nullWriter{h: http.Header{}}}
	if n := testing.AllocsPerRun(1000, c.announceLeader); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
