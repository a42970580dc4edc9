package client_test

import (
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
)

func TestRunningNowWakesALongPoll(t *testing.T) {
	t.Parallel()
	s := newSpool(t, address, client.Settings{})
	for name, run := range map[string]func(handle string) error{
		"one": func(handle string) error { return s.RunNow(t.Context(), handle) },
		"all": func(string) error {
			_, err := s.OpenJob(t.Context(), "q", client.Job{ID: "now", Action: client.RecoverAll, State: "delayed", IncludeLater: true})
			return err
		},
	} {
		s.send(client.Message{Payload: []byte(name), Delay: time.Hour})
		page, err := s.Messages(t.Context(), "q", client.MessageList{State: "delayed", Handles: true})
		must(t, err)
		ran := make(chan error)
		go func() { ran <- run(page.Items[0].Handle) }()
		d, err := s.Receive(t.Context(), "q", time.Minute)
		must(t, <-ran)
		if must(t, err); d == nil || string(d.Payload) != name {
			t.Fatalf("received %+v, want %q", d, name)
		}
	}
}
