package client_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/client"
)

func TestPriority(t *testing.T) {
	t.Parallel()
	s := newSpool(t, address, client.Settings{})
	s.send(client.Message{}, client.Message{Priority: 2, Payload: []byte("batch")})
	_, err := s.Send(t.Context(), "q", client.Message{Priority: 9})
	must(t, err)
	page, err := s.Messages(t.Context(), "q", client.MessageList{})
	must(t, err)
	first, err := s.Receive(t.Context(), "q", 0)
	must(t, err)
	rest, err := s.ReceiveBatch(t.Context(), "q", 10, 0)
	must(t, err)
	got := []int{page.Items[1].Priority, first.Priority, rest[0].Priority, rest[1].Priority}
	if !slices.Equal(got, []int{2, 9, 2, 0}) || string(rest[0].Payload) != "batch" {
		t.Errorf("the priorities are %v, and the second delivery is %+v", got, rest[0])
	}

	for _, priority := range []int{-1, 10} {
		_, single := s.Send(t.Context(), "q", client.Message{Priority: priority})
		_, batch := s.SendBatch(t.Context(), "q", []client.Message{{Priority: priority}})
		for _, err := range []error{single, batch} {
			if err == nil || !strings.Contains(err.Error(), "0 to 9") {
				t.Errorf("the priority %d gives %v", priority, err)
			}
		}
	}
}
