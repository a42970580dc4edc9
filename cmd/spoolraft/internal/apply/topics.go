package apply

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/queuefile"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi"
	"github.com/spoolraft/spoolraft/internal/filter"
	"github.com/spoolraft/spoolraft/internal/loss"
)

const filterOnPayload = "payload"

var defaultTopic = client.AppliedTopicSettings{DedupWindowSeconds: fsm.DefaultTopicWindowSeconds}

func (p *planner) planTopics(files []*queuefile.File) {
	if f := firstBeyond(fsm.MaxTopics, len(p.spool.topics), newFiles(files, p.spool.topics)); f != nil {
		p.reject(f, "", "a cluster can have at most %d topics: delete others first", fsm.MaxTopics)
	}
	for _, f := range files {
		p.subscribers[f.Name] = f.Topic.Subscriptions
		want := topicOf(f)
		if t, exists := p.spool.topics[f.Name]; exists {
			p.planSubscriptions(f, t.Subscriptions) // A new requireMatch may rely on them.
			p.updateTopic(t, want)
		} else {
			p.createTopic(f, want)
			p.planSubscriptions(f, nil)
		}
	}
}

// topicOf returns the settings of a topic's file, and the defaults of those that it omits.
func topicOf(f *queuefile.File) client.AppliedTopicSettings {
	all := defaultTopic
	if window := f.Topic.Settings.DedupWindowSeconds; window != nil {
		all.DedupWindowSeconds = int(*window)
	}
	if required := f.Topic.Settings.RequireMatch; required != nil {
		all.RequireMatch = *required
	}
	return all
}

// createTopic includes the subscriptions, so that no publish misses one. Their own steps still follow, because a
// request that is too large can create only the topic.
func (p *planner) createTopic(f *queuefile.File, want client.AppliedTopicSettings) {
	settings, first := convert[client.TopicSettings](want), map[string]client.SubscribeOptions{}
	for _, s := range f.Topic.Subscriptions {
		first[s.Queue] = optionsOf(s.Subscription)
	}
	p.put(false, Step{
		Object: Object{kindTopic, f.Name}, Changes: changes(nil, fieldsOf(want)), Effects: p.effectsOfNewTopic(f, want),
		run: func(ctx context.Context, api *client.Client) error {
			_, err := api.CreateTopicWith(ctx, f.Name, settings, first)
			if e, ok := errors.AsType[*client.Error](err); ok && e.Status == http.StatusRequestEntityTooLarge {
				p.warn("the topic %s could not be created together with its subscriptions, so a publish during this run may have missed some", f.Name)
				_, err = api.CreateTopic(ctx, f.Name, settings)
			}
			return err
		},
	})
}

func (p *planner) updateTopic(t client.Topic, want client.AppliedTopicSettings) {
	changed, patch := changes(fieldsOf(t.Settings), fieldsOf(want)), fields{}
	for _, c := range changed {
		patch[c.Setting] = c.New
	}
	p.put(true, Step{
		Object: Object{kindTopic, t.Name}, Changes: changed, Losses: loss.OfWindow(t.Settings.DedupWindowSeconds, want.DedupWindowSeconds),
		Effects: p.effectsOfTopicUpdate(t, want),
		run: func(ctx context.Context, api *client.Client) error {
			change := convert[client.TopicSettings](patch)
			change.Force = true // The plan has the losses.
			_, err := api.UpdateTopic(ctx, t.Name, t.UID, change)
			return err
		},
	})
}

// planSubscriptions adds the new subscriptions first, because one may take over what another's filter gives up.
func (p *planner) planSubscriptions(f *queuefile.File, present []client.Subscription) {
	existing := byName(present, func(s client.Subscription) string { return s.Queue })
	var added, kept fsm.Subscribers
	for _, s := range f.Topic.Subscriptions {
		p.checkSubscription(f, s, existing[s.Queue].SubscribeOptions)
		if _, exists := existing[s.Queue]; exists {
			kept = append(kept, s)
		} else {
			added = append(added, s)
		}
	}
	if room := max(0, fsm.MaxSubscriptions-len(present)); len(added) > room {
		p.reject(f, added[room].Queue, "the topic would have more than %d subscriptions before any is pruned: remove others first", fsm.MaxSubscriptions)
	}
	refiltered := slices.DeleteFunc(slices.Clone(kept), func(s fsm.Subscriber) bool { return filter.Equal(string(existing[s.Queue].Filter), s.Filter) })
	if losesAll := p.prune && len(present) > 0 && len(f.Topic.Subscriptions) == 0; losesAll {
		p.warn("the topic %s will have no subscription, so it will reject every publish", f.Name)
	}
	for _, s := range slices.Concat(added, kept) {
		have, exists := existing[s.Queue]
		want := optionsOf(s.Subscription)
		want.Replace = true // The plan shows what that removes.
		changed := subscriptionChanges(have.SubscribeOptions, want)
		effects := effectsOfNewSubscription(f, s, present)
		if exists {
			effects = effectsOfSubscriptionUpdate(f, s, changed)
		}
		var losses []string
		if len(refiltered) > 1 && s == refiltered[0] {
			losses = loss.OfRefiltering()
		}
		p.put(exists, Step{
			Object: subscription(f.Name, s.Queue), Changes: changed, Losses: losses, Effects: effects,
			run: func(ctx context.Context, api *client.Client) error {
				_, err := api.Subscribe(ctx, f.Name, s.Queue, want)
				return err
			},
		})
	}
}

func (p *planner) checkSubscription(f *queuefile.File, s fsm.Subscriber, have client.SubscribeOptions) {
	p.checkReference(f, s.Queue, Object{kindQueue, s.Queue})
	p.checkReference(f, s.Queue+".deadLetterQueue", Object{kindQueue, s.DeadLetterQueue})
	p.checkDeadLetterQueue(f, s.Queue+".deadLetterQueue", have.DeadLetterQueue, s.DeadLetterQueue)
	stored := fsm.Subscription{Filter: string(have.Filter), FilterOnPayload: have.FilterOn == filterOnPayload}
	for _, mistake := range httpapi.NewMistakes(stored, s.Subscription) {
		p.reject(f, s.Queue+".filter", "%s", mistake)
	}
	if parsed, err := filter.Parse(s.Filter, filter.ScopeOf(s.FilterOnPayload)); err == nil {
		for _, warning := range parsed.Warnings() {
			p.warn("%v", f.ErrorAt(s.Queue+".filter", "%s", strings.TrimSuffix(warning, ".")))
		}
	}
}

func subscription(topic, queue string) Object { return Object{kindSubscription, topic + "/" + queue} }

func optionsOf(s fsm.Subscription) client.SubscribeOptions {
	o := client.SubscribeOptions{Filter: json.RawMessage(s.Filter), SNSEnvelope: s.SNSEnvelope, DeadLetterQueue: s.DeadLetterQueue, Unordered: s.Unordered}
	if s.FilterOnPayload {
		o.FilterOn = filterOnPayload
	}
	return o
}

func withoutDefaultScope(o client.SubscribeOptions) client.SubscribeOptions {
	if o.FilterOn == "attributes" {
		o.FilterOn = ""
	}
	return o
}

func subscriptionChanges(have, want client.SubscribeOptions) []Change {
	have = withoutDefaultScope(have)
	if filter.Equal(string(have.Filter), string(want.Filter)) {
		have.Filter = want.Filter
	}
	return changes(fieldsOf(have), fieldsOf(want))
}

// pruneSubscriptions leaves out the topics without a file. They are deleted whole, so that none of them accepts a
// publish with only some of its subscribers.
func (p *planner) pruneSubscriptions(files []*queuefile.File) {
	for _, f := range files {
		for _, s := range p.spool.topics[f.Name].Subscriptions {
			if subscribes(f, s.Queue) {
				continue
			}
			p.remove(Step{
				Object: subscription(f.Name, s.Queue), Effects: []string{noMoreCopies(s.Queue), unrouted(f)},
				run: func(ctx context.Context, api *client.Client) error { return api.Unsubscribe(ctx, f.Name, s.Queue) },
			})
		}
	}
}

func (p *planner) pruneTopics() {
	for _, t := range withoutFile(p, kindTopic, p.spool.topics) {
		p.remove(Step{
			Object: Object{kindTopic, t.Name}, Losses: loss.OfWindow(t.Settings.DedupWindowSeconds, 0), Effects: p.effectsOfDeletedTopic(t),
			run: func(ctx context.Context, api *client.Client) error { return api.DeleteTopic(ctx, t.Name, t.UID) },
		})
	}
}
