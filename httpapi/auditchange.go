package httpapi

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"net/url"
	"reflect"
	"slices"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/apikey"
	"github.com/spoolraft/spoolraft/httpapi/schedule"
)

// This file finds what a command changes, for the audit log. It reads the settings, and applies the command to them, so
// that a line never shows what another request has changed at the same moment.

// fieldSet holds settings as the API writes them. It is nil for something that does not exist.
type fieldSet map[string]any

func fieldsOf(value any) (f fieldSet) {
	text, _ := json.Marshal(value) // Settings always encode.
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	_ = decoder.Decode(&f)
	return f
}

// change holds the settings that a command has changed.
type change struct{ before, after fieldSet }

// noteChange remembers the change that a command is about to make to any settings.
func (c *request) noteChange(command *fsm.Command) *problem {
	var changeOf func(*request, *fsm.Command) (change, *problem)
	switch command.Op {
	case fsm.OpCreateQueue, fsm.OpUpdateQueue, fsm.OpUpdateThisQueue, fsm.OpDeleteQueue:
		changeOf = changeOfQueue
	case fsm.OpCreateTopic, fsm.OpUpdateTopic, fsm.OpDeleteTopic:
		changeOf = changeOfTopic
	case fsm.OpSubscribe, fsm.OpUnsubscribe:
		changeOf = changeOfSubscription
	case fsm.OpCreateSpool, fsm.OpUpdateSpool, fsm.OpDeleteSpool:
		changeOf = changeOfSpool
	case fsm.OpPutDocument, fsm.OpDeleteDocument:
		changeOf = changeOfDocument
	default:
		return nil
	}
	made, p := changeOf(c, command)
	made.dropUnchanged()
	made.hideContents(command.Kind)
	c.change = &made
	return p
}

// dropUnchanged leaves both sides of an update with the same names. A setting that the API omits becomes null.
func (ch change) dropUnchanged() {
	if ch.before == nil || ch.after == nil {
		return
	}
	for _, name := range slices.AppendSeq(slices.Collect(maps.Keys(ch.before)), maps.Keys(ch.after)) {
		was, now := ch.before[name], ch.after[name]
		ch.before[name], ch.after[name] = was, now
		if reflect.DeepEqual(was, now) {
			delete(ch.before, name)
			delete(ch.after, name)
		}
	}
}

// readSettingsFor returns an empty result if the subject of a command does not exist.
func (c *request) readSettingsFor(command *fsm.Command, q fsm.Query) (fsm.QueryResult, *problem) {
	q.Spool = command.Spool
	result, err := c.s.broker.Read(c.commandContext(), q)
	if err != nil {
		return result, cmp.Or(problemOfBehind(err), unavailable(err))
	}
	return result, nil
}

func changeOfQueue(c *request, command *fsm.Command) (change, *problem) {
	changed := func(q fsm.QueueStats) fieldSet {
		q.Settings = command.Patch.AppliedTo(q.Settings)
		q.Metadata = *cmp.Or(command.Metadata, &q.Metadata)
		return fieldsOfQueue(&q)
	}
	if command.Op == fsm.OpCreateQueue { // Only the state machine knows the defaults of the other settings.
		given := []string{"attributes", "tags"}
		for setting := range command.Patch.Set.Settings() {
			given = append(given, setting.Name)
		}
		return change{after: changed(fsm.QueueStats{}).only(given...)}, nil
	}
	result, p := c.readSettingsFor(command, fsm.Query{Kind: fsm.QueryQueue, Queue: command.Queue})
	if len(result.Queues) == 0 {
		return change{}, p
	}
	made := change{before: fieldsOfQueue(&result.Queues[0])}
	if command.Op != fsm.OpDeleteQueue {
		made.after = changed(result.Queues[0])
	}
	return made, nil
}

func fieldsOfQueue(q *fsm.QueueStats) fieldSet {
	f := fieldsOf(json.RawMessage(encodeSettings(&q.QueueInfo)))
	delete(f, "effectiveRetentionSeconds")
	return f.withMetadata(q.Metadata)
}

// withMetadata adds the attributes and tags that SQS and SNS clients have set.
func (f fieldSet) withMetadata(m fsm.Metadata) fieldSet {
	maps.Copy(f, fieldsOf(sqsQueueOf(m)))
	return f
}

func changeOfTopic(c *request, command *fsm.Command) (change, *problem) {
	topic := fsm.TopicStats{Settings: fsm.TopicSettings{DedupWindowSeconds: fsm.DefaultTopicWindowSeconds}}
	var made change
	if command.Op != fsm.OpCreateTopic {
		result, p := c.readSettingsFor(command, fsm.Query{Kind: fsm.QueryTopic, Topic: command.Topic})
		if len(result.Topics) == 0 {
			return made, p
		}
		topic = result.Topics[0]
		made.before = fieldsOfTopic(&topic)
	}
	if command.Op == fsm.OpDeleteTopic {
		return made, nil
	}
	topic.Settings = command.TopicPatch.AppliedTo(topic.Settings)
	topic.Metadata = *cmp.Or(command.Metadata, &topic.Metadata)
	for _, s := range *cmp.Or(command.Subscribers, &fsm.Subscribers{}) {
		topic.Subscriptions = append(topic.Subscriptions, fsm.SubscriptionInfo{Queue: s.Queue, Subscription: s.Subscription})
	}
	made.after = fieldsOfTopic(&topic)
	return made, nil
}

func fieldsOfTopic(t *fsm.TopicStats) fieldSet {
	f := fieldsOf(listedTopicOf(t).Settings)
	subscriptions := make(map[string]fieldSet)
	for _, s := range t.Subscriptions {
		subscriptions[s.Queue] = fieldsOfSubscription(s.Subscription)
	}
	f["subscriptions"] = subscriptions
	return f.withMetadata(t.Metadata)
}

func changeOfSubscription(c *request, command *fsm.Command) (change, *problem) {
	result, p := c.readSettingsFor(command, fsm.Query{Kind: fsm.QueryTopic, Topic: command.Topic})
	var made change
	for _, s := range subscriptionsIn(result) {
		if s.Queue == command.Queue {
			made.before = fieldsOfSubscription(s.Subscription)
		}
	}
	if command.Op == fsm.OpSubscribe {
		made.after = fieldsOfSubscription(*command.Subscription)
	}
	return made, p
}

func fieldsOfSubscription(s fsm.Subscription) fieldSet {
	return fieldsOf(subscriptionOf(&fsm.SubscriptionInfo{Subscription: s})).only("filter", "filterOn", "snsEnvelope", "deadLetterQueue", "unordered")
}

func (f fieldSet) only(names ...string) fieldSet {
	maps.DeleteFunc(f, func(name string, _ any) bool { return !slices.Contains(names, name) })
	return f
}

func changeOfSpool(c *request, command *fsm.Command) (change, *problem) {
	fieldsOfSpool := func(s fsm.SpoolInfo) fieldSet { return fieldsOf(spoolOf(&s)).only(spoolFields...) }
	if command.Op == fsm.OpCreateSpool {
		return change{after: fieldsOfSpool(fsm.SpoolInfo{Quotas: command.Quotas, Suspended: command.Suspended})}, nil
	}
	result, p := c.readSettingsFor(command, fsm.Query{Kind: fsm.QuerySpool})
	if len(result.Spools) == 0 {
		return change{}, p
	}
	made := change{before: fieldsOfSpool(result.Spools[0])}
	if command.Op == fsm.OpUpdateSpool {
		made.after = fieldsOfSpool(result.Spools[0].After(command))
	}
	return made, nil
}

func changeOfDocument(c *request, command *fsm.Command) (change, *problem) {
	var made change
	if command.Op == fsm.OpPutDocument {
		made.after = fieldsOfDocument(command.Kind, command.Name, command.Payload)
	}
	if isNewSchedule := command.Kind == fsm.ScheduleDocument && made.after != nil && command.Version == 0; isNewSchedule {
		return made, nil
	}
	result, p := c.readSettingsFor(command, fsm.Query{Kind: fsm.QueryDocument, Document: command.Kind, Name: command.Name})
	if len(result.Documents) > 0 {
		made.before = fieldsOfDocument(command.Kind, command.Name, result.Documents[0].Document)
	}
	return made, p
}

func fieldsOfDocument(kind fsm.DocumentKind, name, text string) fieldSet {
	switch kind {
	case fsm.ScheduleDocument:
		return fieldsOf(schedule.SettingsIn(text))
	case fsm.APIKeyDocument:
		d, listed := apikey.Decode(fsm.DocumentInfo{Name: name, Document: text})
		if !listed {
			return nil
		}
		f := fieldsOf(keyOf(name, d)).only("name", "spools", "queues", "topics", "expiresAt")
		f["scopes"] = d.Scopes
		return f
	}
	return fieldsOf(json.RawMessage(text))
}

// hiddenValue stands for a value that may be a secret or a part of a payload.
const hiddenValue = "(hidden)"

// harmlessTexts lists the fields of channels and connectors whose texts can be logged. It lists no others, so that a new
// field stays hidden.
var harmlessTexts = []string{
	"spool", "queue", "topic", "topics", "channel", "connector", "type", "backend", "form", "method", "header", "key_header",
	"tenant_from", "group_from", "on_backend_error", "forward_headers",
}

func (ch change) hideContents(kind fsm.DocumentKind) {
	for _, f := range []fieldSet{ch.before, ch.after} {
		for name, value := range f {
			switch {
			case value == nil:
			case kind == fsm.ScheduleDocument && (name == "payloadBase64" || name == "attributes"):
				f[name] = hiddenValue
			case kind == fsm.ChannelDocument || kind == fsm.ConnectorDocument:
				f[name] = withoutSecrets(name, value)
			}
		}
	}
}

// withoutSecrets returns the value of a field in a channel or a connector. Of a URL, it keeps the scheme and the host.
func withoutSecrets(name string, value any) any {
	switch v := value.(type) {
	case map[string]any:
		for member := range v {
			if name == "headers" {
				v[member] = hiddenValue
			} else {
				v[member] = withoutSecrets(member, v[member])
			}
		}
	case []any:
		for i := range v {
			v[i] = withoutSecrets(name, v[i])
		}
	case string:
		if u, err := url.Parse(v); name == "url" && err == nil {
			return u.Scheme + "://" + u.Host
		}
		if !slices.Contains(harmlessTexts, name) {
			return hiddenValue
		}
	}
	return value
}
