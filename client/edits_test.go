package client_test

import (
	"encoding/json"
	"errors"
	"testing"

	"github.com/spoolraft/spoolraft/client"
)

func TestAnEditLosesNothingUnasked(t *testing.T) {
	t.Parallel()
	s, ctx := newSpool(t, address, client.Settings{DedupWindowSeconds: new(60)}), t.Context()
	_, queueErr := s.CreateQueue(ctx, "dead", client.Settings{})
	_, topicErr := s.CreateTopicWith(ctx, "t", client.TopicSettings{}, map[string]client.SubscribeOptions{"q": {DeadLetterQueue: "dead", Filter: json.RawMessage(`{"a":[1]}`)}})
	_, scheduleErr := s.PutSchedule(ctx, "s", client.ScheduleSettings{Cron: "@yearly", Queue: "q", Tenant: "acme"})
	_, filterErr := s.Subscribe(ctx, "t", "q", client.SubscribeOptions{DeadLetterQueue: "dead", RemoveFilter: true})
	if err := errors.Join(queueErr, topicErr, scheduleErr, filterErr); err != nil {
		t.Fatal(err)
	}
	for name, edit := range map[string]func(asked bool) (any, error){
		"UpdateQueue": func(asked bool) (any, error) {
			return s.UpdateQueue(ctx, "q", client.Settings{DedupWindowSeconds: new(61), Force: asked})
		},
		"UpdateTopic": func(asked bool) (any, error) {
			return s.UpdateTopic(ctx, "t", "", client.TopicSettings{DedupWindowSeconds: new(61), Force: asked})
		},
		"Subscribe": func(asked bool) (any, error) {
			return s.Subscribe(ctx, "t", "q", client.SubscribeOptions{Replace: asked})
		},
		"PutSchedule": func(asked bool) (any, error) {
			return s.PutSchedule(ctx, "s", client.ScheduleSettings{Cron: "@monthly", Queue: "q", Replace: asked})
		},
	} {
		if _, err := edit(false); !errors.Is(err, client.WouldLose) {
			t.Errorf("%s: %v", name, err)
		}
		if _, err := edit(true); err != nil {
			t.Errorf("%s when asked: %v", name, err)
		}
	}
}
