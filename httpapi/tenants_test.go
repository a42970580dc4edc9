package httpapi

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"
)

func sendFor(t *testing.T, s *Server, tenants ...string) {
	t.Helper()
	for _, tenant := range tenants {
		wantStatus(t, do(s, "POST", testQueue+"/send", "x", headerTenant, tenant), 201)
	}
}

func TestTenantsTakeTurnsWithinTheirLimit(t *testing.T) {
	s, _ := newDeliveryServer(t, `{"tenantConcurrency":1}`)
	sendFor(t, s, "big", "big", "big", "a&b")
	wantHeaders(t, do(s, "POST", spoolURL+"/inspect", "", headerHandle, listedMessages(t, s, testQueue)[0].Handle), 200, headerTenant, "big", headerGroup, "")
	if stats := queueStats(t, s, testQueue); stats.Tenants != 2 || stats.QuietSince != testNow {
		t.Errorf("the statistics are %+v", stats)
	}
	wantHeaders(t, do(s, "POST", testQueue+"/recv", ""), 200, headerTenant, "big")
	wantHeaders(t, do(s, "POST", testQueue+"/recv", ""), 200, headerTenant, "a&b")
	wantStatus(t, do(s, "POST", testQueue+"/recv?waitSeconds=0", ""), 204)

	small, big := tenantJSON{Name: "a&b", Pending: 1, Limited: true}, tenantJSON{Name: "big", Waiting: 2, Pending: 1, Limited: true, WaitingSince: testNow}
	for query, want := range map[string]page[tenantJSON]{
		"":                                {Items: []tenantJSON{small, big}},
		"limit=1":                         {Items: []tenantJSON{small}, Next: "a&b"},
		"after=" + url.QueryEscape("a&b"): {Items: []tenantJSON{big}},
		"tenant=" + big.Name:              {Items: []tenantJSON{big}},
		"tenant=nobody":                   {},
		"order=backlog&limit=1":           {Items: []tenantJSON{big}},
	} {
		if got := decode[page[tenantJSON]](t, do(s, "GET", testQueue+"/tenants?"+query, "")); !slices.Equal(got.Items, want.Items) || got.Next != want.Next {
			t.Errorf("%s: got %+v, want %+v", query, got, want)
		}
	}
	wantProblem(t, do(s, "GET", spoolURL+"/queues/nope/tenants", ""), 404, "queue_not_found")
}

func TestTenantsInBatches(t *testing.T) {
	eachEncoding(t, func(t *testing.T, c client) {
		s, _ := newDeliveryServer(t, "")
		got := c.send(t, s, "",
			sentItem{payload: "1", tenant: "a", attributes: map[string]string{"k": "v"}}, sentItem{payload: "2", tenant: "a"}, sentItem{payload: "3"},
			sentItem{tenant: "a b"})
		wantStatuses(t, got, 201, 201, 201, 400)
		if !strings.Contains(got[3].Message, "field tenant") {
			t.Errorf("the error does not name the field: %s", got[3].Message)
		}
		var received []string
		for _, d := range c.receive(t, s, "?max=10") {
			received = append(received, fmt.Sprint(d.Payload, d.Tenant, d.Group, d.Attributes["k"]))
		}
		if want := []string{"1av", "3", "2a"}; !slices.Equal(received, want) {
			t.Errorf("received %q, want %q", received, want)
		}
	})
}

func TestEveryCopyKeepsTheTenant(t *testing.T) {
	s := newTopicServer(t)
	lease := leaseOne(t, s, headerTenant, "source")
	wantStatus(t, do(s, "POST", spoolURL+"/ack-and-send", "", headerLease, lease, headerTopic, "orders", headerTenant, "next"), 201)
	for _, queue := range []string{testQueue, deadQueue} {
		wantHeaders(t, do(s, "POST", queue+"/recv", ""), 200, headerTenant, "next", headerTopic, "orders")
	}
}

func TestAJobTakesOneTenant(t *testing.T) {
	s, b := newDeliveryServer(t, "")
	sendFor(t, s, "a", "b", "a")
	for tenant, want := range map[string]uint64{"a": 2, "unknown": 0} {
		job := decode[jobJSON](t, do(s, "PUT", testQueue+"/jobs/"+tenant, `{"action":"move","to":"dead","tenant":"`+tenant+`"}`))
		if job.Tenant != tenant || job.Expected != want {
			t.Errorf("the job is %+v, want %d messages of %s", job, want, tenant)
		}
		b.work(100)
	}
	wantTotals(t, s, 1, 2)
	wantHeaders(t, do(s, "POST", testQueue+"/recv", ""), 200, headerTenant, "b")
}

func TestBadTenantsNameTheirField(t *testing.T) {
	const send, job = "POST " + testQueue + "/send", "PUT " + testQueue + "/jobs/j"
	for _, test := range []struct {
		request, body string
		h             header
		named         string
	}{
		{send, "", header{headerTenant, ""}, headerTenant},
		{send, "", header{headerTenant, "a b"}, headerTenant},
		{send, "", header{headerTenant, "a", headerTenant, "a"}, headerTenant},
		{job, `{"action":"discard","tenant":""}`, nil, "field tenant"},
		{job, `{"action":"discard","tenant":null}`, nil, "field tenant"},
		{"GET " + testQueue + "/messages?tenant=", "", nil, "tenant"},
		{"GET " + testQueue + "/tenants?order=size", "", nil, "order"},
		{"GET " + testQueue + "/tenants?after=a+b", "", nil, "after"},
		{"GET " + testQueue + "/tenants?order=backlog&after=a", "", nil, "after"},
	} {
		b := &fakeBroker{}
		method, target, _ := strings.Cut(test.request, " ")
		p := wantProblem(t, do(newTestServer(t, b), method, target, test.body, test.h...), 400, "")
		if _, asked := b.asked(); asked > 0 || !strings.Contains(p.Message, test.named) {
			t.Errorf("%s %s %q: %q does not name %s, or the broker got %d requests", test.request, test.body, test.h, p.Message, test.named, asked)
		}
	}
}
