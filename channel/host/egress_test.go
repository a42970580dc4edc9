package host

import (
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"
)

func egress(t *testing.T, list string) (e Egress) {
	t.Helper()
	if list != "" {
		if err := e.Set(list); err != nil {
			t.Fatal(err)
		}
	}
	return e
}

func TestEgress(t *testing.T) {
	const list = "10.0.0.0/8,billing.internal:8443,hooks.example.com,[fe80::1]:80"
	for address, named := range map[string]bool{
		"hooks.example.com:443": true, "Hooks.Example.com:80": true, "billing.internal:8443": true, "billing.internal:80": false,
		"10.1.2.3:80": true, "192.0.2.1:80": false, "[fe80::1]:80": true, "[fe80::1]:81": false,
	} {
		if e := egress(t, list); e.lists(address) != named {
			t.Errorf("%s is named %v", address, !named)
		}
	}
	for _, test := range []struct {
		list, ip string
		want     error
	}{
		{"", "192.0.2.1", nil}, {"", "127.0.0.1", nil},
		{"", "169.254.1.1", errLinkLocal}, {"", "::ffff:169.254.1.1", errLinkLocal}, {"", "fe80::1", errLinkLocal},
		{list, "10.1.2.3", nil}, {list, "::ffff:10.1.2.3", nil}, {list, "192.0.2.1", errNotListed}, {list, "169.254.1.1", errNotListed},
		{"169.254.0.0/16", "169.254.1.1", nil},
	} {
		e := egress(t, test.list)
		if got := e.check(netip.MustParseAddr(test.ip)); !errors.Is(got, test.want) {
			t.Errorf("%s with %q: %v", test.ip, test.list, got)
		}
	}
	for _, list := range []string{"", "a,", "a b", "http://a", "10.0.0.0/40", "*.a"} {
		if new(Egress).Set(list) == nil {
			t.Errorf("%q was taken", list)
		}
	}
}

// clusterNode implements only the methods of Node that http steps use.
type clusterNode struct {
	Node
	id string
}

func (n clusterNode) ClusterID() string { return n.id }

// TestStepsCall checks which servers a channel's http step may call. It also checks when the step's
// request includes [MarkHeader], by which a cluster recognizes requests from its own channels.
func TestStepsCall(t *testing.T) {
	var mark string
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { mark = r.Header.Get(MarkHeader) }))
	defer server.Close()
	for list, want := range map[string]struct{ refused, marked bool }{"": {false, true}, "127.0.0.0/8": {}, "localhost,127.0.0.2": {refused: true}} {
		mark = ""
		answer, err := stepClient(&Config{Node: clusterNode{id: "a"}, Egress: egress(t, list)}).Get(server.URL)
		if (err != nil) != want.refused || (mark != "") != want.marked {
			t.Errorf("%q: %v, marked %q", list, err, mark)
		}
		if unreachable := (*net.OpError)(nil); err != nil && !errors.As(err, &unreachable) {
			t.Errorf("%q: it is taken for a fault of the delivery, and a record for a dead letter: %v", list, err)
		}
		if err == nil {
			answer.Body.Close()
		}
		for _, at := range []struct {
			id   string
			open bool
		}{{"a", false}, {"b", false}, {"a", true}} {
			h := &Host{config: Config{Node: clusterNode{id: at.id}, Open: at.open, Logger: slog.New(slog.DiscardHandler)}}
			if own := want.marked && at.id == "a" && !at.open; h.OwnCall(mark) != own {
				t.Errorf("%q: at %+v it is the cluster's own call %v", list, at, !own)
			}
		}
	}
}
