package client_test

import (
	"slices"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
)

func TestTenantInEveryFormat(t *testing.T) {
	t.Parallel()
	m := client.Message{Payload: []byte("x"), Tenant: "acme/7+%", Attributes: paid}
	for name, send := range map[string]func(spool) (publishID string, err error){
		"send":  func(s spool) (string, error) { _, err := s.Send(s.t.Context(), "q", m); return "", err },
		"batch": func(s spool) (string, error) { s.send(m); return "", nil },
		"publish": func(s spool) (string, error) {
			sent, err := s.Publish(s.t.Context(), "t", m)
			return sent.ID, err
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newTopicSpool(t)
			id, err := send(s)
			must(t, err)
			want := client.Metadata{Tenant: m.Tenant, Attributes: paid, PublishID: id}
			if id != "" {
				want.Topic = "t"
			}
			s.wantInEveryFormat(want)
		})
	}
}

func TestTenantListing(t *testing.T) {
	t.Parallel()
	s := newSpool(t, address, client.Settings{TenantConcurrency: new(1)})
	s.send(client.Message{Tenant: "a"}, client.Message{Tenant: "b"}, client.Message{Tenant: "b"})
	s.receiveBatch(2, client.ReceiveOptions{})
	a, b := client.Tenant{Name: "a", Pending: 1, Limited: true}, client.Tenant{Name: "b", Waiting: 1, Pending: 1, Limited: true}
	for list, want := range map[client.TenantList][]client.Tenant{
		{}: {a, b}, {After: "a"}: {b}, {Limit: 1}: {a}, {ByBacklog: true}: {b, a},
	} {
		page, err := s.Tenants(t.Context(), "q", list)
		for i, tenant := range page.Items {
			if tenant.WaitingSince.IsZero() != (tenant.Waiting == 0) {
				t.Errorf("the waiting time does not match the count in %+v", tenant)
			}
			page.Items[i].WaitingSince = time.Time{}
		}
		if err != nil || !slices.Equal(page.Items, want) {
			t.Errorf("%+v: got %+v, %v", list, page.Items, err)
		}
	}
}
