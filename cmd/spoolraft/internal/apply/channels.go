package apply

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/fsm"
)

// channels says which channels send to a spool's queues and topics. Files do not declare channels, but a plan can
// break them.
type channels struct {
	hidden  bool                // the API key may not list channels
	senders map[Object][]string // the channels with a step that sends to a queue or topic
	callers map[string][]string // the channels with a step that calls a channel
}

// channelStep has the part of a step's configuration that names its target.
type channelStep struct {
	Enqueue *struct{ Spool, Queue string }
	Publish *struct{ Spool, Topic string }
	Call    *struct{ Channel string } `json:"channel_call"`
}

func readChannels(ctx context.Context, api *client.Client, spool string) (channels, error) {
	listed, err := listAll(ctx, api.Channels)
	if e, ok := errors.AsType[*client.Error](err); ok && (e.Status == http.StatusForbidden || e.Status == http.StatusNotFound) { // A proxy may hide the route.
		return channels{hidden: true}, nil
	}
	if err != nil {
		return channels{}, err
	}
	all := channels{senders: map[Object][]string{}, callers: map[string][]string{}}
	for _, c := range listed {
		var config struct{ Steps []channelStep }
		if json.Unmarshal(c.Config, &config) != nil { // Such a channel is quarantined, and sends nothing.
			continue
		}
		for _, step := range config.Steps {
			all.add(c.Name, step, spool)
		}
	}
	return all, nil
}

func (c channels) add(name string, step channelStep, spool string) {
	var target Object
	switch {
	case step.Call != nil:
		c.callers[step.Call.Channel] = append(c.callers[step.Call.Channel], name)
		return
	case step.Enqueue != nil && cmp.Or(step.Enqueue.Spool, fsm.DefaultSpool) == spool:
		target = Object{kindQueue, step.Enqueue.Queue}
	case step.Publish != nil && cmp.Or(step.Publish.Spool, fsm.DefaultSpool) == spool:
		target = Object{kindTopic, step.Publish.Topic}
	default:
		return
	}
	c.senders[target] = append(c.senders[target], name)
}

// sendingTo returns the channels whose deliveries reach a queue or topic, also through other channels.
func (c channels) sendingTo(target Object) []string {
	found := map[string]bool{}
	var visit func([]string)
	visit = func(names []string) {
		for _, name := range names {
			if !found[name] {
				found[name] = true
				visit(c.callers[name])
			}
		}
	}
	visit(c.senders[target])
	return slices.Sorted(maps.Keys(found))
}

// effectsOfFailure describes the channels whose steps a queue or topic will reject.
func (c channels) effectsOfFailure(target Object, failure string) (effects []string) {
	const outcome = "so webhooks get 502, and Kafka records wait or become dead letters"
	if c.hidden {
		return []string{fmt.Sprintf("any channel that sends to it %s, %s (this API key cannot list channels)", failure, outcome)}
	}
	for _, name := range c.sendingTo(target) {
		effects = append(effects, fmt.Sprintf("the channel %s %s, %s", name, failure, outcome))
	}
	return effects
}
