package sqs

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/wire"
)

// Limits of SQS.
const (
	maxVisibilitySeconds = 43_200
	maxDelaySeconds      = 900
	maxWaitSeconds       = 20
	maxMessageBytes      = 1 << 20
)

// The queue attributes that the adapter interprets.
const (
	attrVisibility   = "VisibilityTimeout"
	attrRetention    = "MessageRetentionPeriod"
	attrDelay        = "DelaySeconds"
	attrMaxSize      = "MaximumMessageSize"
	attrWait         = "ReceiveMessageWaitTimeSeconds"
	attrRedrive      = "RedrivePolicy"
	attrRedriveAllow = "RedriveAllowPolicy"
	attrFIFO         = "FifoQueue"
	attrContentDedup = "ContentBasedDeduplication"
	attrDedupScope   = "DeduplicationScope"
	attrThroughput   = "FifoThroughputLimit"
	attrKMSKey       = "KmsMasterKeyId"
	attrKMSReuse     = "KmsDataKeyReusePeriodSeconds"
	attrManagedSSE   = "SqsManagedSseEnabled"
)

// setting describes an attribute that can be written.
type setting struct {
	syntax
	fallback string // the default value, or "" if there is none
	fifoOnly bool
}

// syntax describes the valid values of an attribute. Its normalize function validates a value and returns
// the normalized form.
type syntax struct {
	normalize func(value string) (string, bool)
	expected  string
}

var settings = map[string]setting{
	attrVisibility:   {syntax: between(0, maxVisibilitySeconds)},
	attrRetention:    {syntax: between(60, 1_209_600)},
	attrDelay:        {syntax: between(0, maxDelaySeconds), fallback: "0"},
	attrMaxSize:      {syntax: between(1024, maxMessageBytes), fallback: strconv.Itoa(maxMessageBytes)},
	attrWait:         {syntax: between(0, maxWaitSeconds), fallback: "0"},
	attrRedrive:      {syntax: anyText}, // setRedrive validates the policy.
	attrRedriveAllow: {syntax: allowPolicySyntax},
	"Policy":         {syntax: policySyntax},
	attrKMSKey:       {syntax: anyText},
	attrKMSReuse:     {syntax: between(60, 86_400)},
	attrManagedSSE:   {syntax: boolean, fallback: "false"},
	attrFIFO:         {syntax: boolean, fallback: "true", fifoOnly: true},
	attrContentDedup: {syntax: boolean, fallback: "false", fifoOnly: true},
	attrDedupScope:   {syntax: oneOf("queue", "messageGroup"), fallback: "queue", fifoOnly: true},
	attrThroughput:   {syntax: oneOf("perQueue", "perMessageGroupId"), fallback: "perQueue", fifoOnly: true},
}

// counters are the read-only attributes that need the queue's statistics.
var counters = []string{"ApproximateNumberOfMessages", "ApproximateNumberOfMessagesNotVisible", "ApproximateNumberOfMessagesDelayed"}

var (
	anyText = syntax{func(value string) (string, bool) { return value, true }, "text"}
	boolean = syntax{func(value string) (string, bool) {
		value = strings.ToLower(value)
		return value, value == "true" || value == "false"
	}, "true or false"}
	policySyntax = syntax{func(value string) (string, bool) {
		return value, value == "" || json.Valid([]byte(value)) && strings.TrimSpace(value)[0] == '{'
	}, "a JSON object, or empty"}
)

func between(least, most int) syntax {
	return syntax{func(value string) (string, bool) {
		n, err := strconv.Atoi(value)
		return strconv.Itoa(n), err == nil && n >= least && n <= most
	}, fmt.Sprintf("an integer from %d to %d", least, most)}
}

func oneOf(values ...string) syntax {
	return syntax{func(value string) (string, bool) { return value, slices.Contains(values, value) }, strings.Join(values, " or ")}
}

// text returns the value of an SQS attribute that is stored in the queue's metadata, or the attribute's
// default if it is not set.
func (m *metadata) text(name string) string {
	if value, ok := m.Attributes[name]; ok {
		return value
	}
	return settings[name].fallback
}

func (m *metadata) number(name string) int {
	n, _ := strconv.Atoi(m.text(name))
	return n
}

func (q queue) visibilitySeconds() int {
	switch seconds := int(q.Settings.LeaseTimeoutSeconds); {
	case seconds == 0:
		return maxVisibilitySeconds
	case seconds == 1 && q.meta.ZeroVisibility:
		return 0
	default:
		return seconds
	}
}

func unknownAttribute(name string) *wire.Error {
	return wire.InvalidAttributeName.Errorf("Unknown Attribute %s. It is misspelled, read-only, or valid for FIFO queues only. Nothing was changed.", wire.Quote(name))
}

func badAttribute(name, expected string) *wire.Error {
	return wire.InvalidAttributeValue.Errorf("Invalid value for the parameter %s: it must be %s. Nothing was changed.", name, expected)
}

// givenAttributes checks the request's attributes and returns their normal forms.
func (c *Call) givenAttributes() (map[string]string, *wire.Error) {
	given := make(map[string]string)
	for _, p := range c.Request.Attributes {
		s, known := settings[p.Key]
		if !known || s.fifoOnly && !isFIFO(c.Queue) {
			return nil, unknownAttribute(p.Key)
		}
		value, ok := s.normalize(p.Value)
		if !ok || len(value) > fsm.MaxMetadataBytes || !wire.ValidText(value) {
			return nil, badAttribute(p.Key, s.expected)
		}
		given[p.Key] = value
	}
	switch {
	case given[attrFIFO] == "false":
		return nil, badAttribute(attrFIFO, "true, because the type of a queue cannot change")
	case given[attrKMSKey] != "" && given[attrManagedSSE] == "true":
		return nil, wire.InvalidAttributeName.Errorf("A queue can have %s or %s, but not both. Nothing was changed.", attrKMSKey, attrManagedSSE)
	}
	return given, nil
}

// applyAttributes turns SQS attributes into spoolraft's own queue settings. An attribute without such a
// setting is stored in the queue's metadata.
func (c *Call) applyAttributes(given map[string]string, next *metadata, patch *fsm.Patch) *wire.Error {
	for name, value := range given {
		seconds, _ := strconv.Atoi(value)
		switch {
		case name == attrVisibility:
			patch.Set |= fsm.FieldLeaseTimeout
			patch.To.LeaseTimeoutSeconds, next.ZeroVisibility = uint32(max(seconds, 1)), seconds == 0
		case name == attrRetention:
			patch.Set |= fsm.FieldRetention
			patch.To.RetentionSeconds = uint32(seconds)
		case value == "":
			delete(next.Attributes, name)
		default:
			next.Attributes[name] = value
		}
	}
	// KMS encryption and SQS-managed encryption exclude each other, so enabling one disables the other.
	if given[attrKMSKey] != "" {
		next.Attributes[attrManagedSSE] = "false"
	} else if given[attrManagedSSE] == "true" {
		delete(next.Attributes, attrKMSKey)
	}
	if next.text(attrThroughput) == "perMessageGroupId" && next.text(attrDedupScope) != "messageGroup" {
		return badAttribute(attrThroughput, "perQueue unless "+attrDedupScope+" is messageGroup")
	}
	if policy, ok := given[attrRedrive]; ok {
		return c.setRedrive(policy, patch)
	}
	return nil
}

// attributesOf returns every attribute that a queue can have. Those that are not set are empty.
func (c *Call) attributesOf(q queue) map[string]string {
	all := make(map[string]string)
	for name, s := range settings {
		if !s.fifoOnly || isFIFO(q.Name) {
			all[name] = q.meta.text(name)
		}
	}
	if all[attrKMSKey] != "" {
		all[attrKMSReuse] = cmp.Or(all[attrKMSReuse], "300")
	}
	all[attrVisibility] = strconv.Itoa(q.visibilitySeconds())
	all[attrRetention] = strconv.Itoa(int(q.EffectiveRetentionSeconds))
	all[attrRedrive] = c.redriveOf(q).String()
	all["QueueArn"] = c.arn(q.Name)
	all["CreatedTimestamp"] = strconv.FormatInt(q.CreatedAtMs/1000, 10)
	all["LastModifiedTimestamp"] = strconv.FormatInt(max(q.CreatedAtMs, q.meta.ModifiedAtMs)/1000, 10)
	// An exhausted message has failed because the lease of its last allowed attempt expired. It counts as
	// visible, because the next SQS receive dead-letters it or, without a usable dead-letter queue, makes it
	// visible again. Other failed messages count as not visible, because they wait for an operator.
	s := &q.Stats
	for i, n := range [...]uint64{s.Visible + s.Exhausted, s.Pending + s.Failed - s.Exhausted, s.Delayed} {
		all[counters[i]] = strconv.FormatUint(n, 10)
	}
	return all
}

// sameAttribute compares two normalized values. It compares policies after parsing them.
func sameAttribute(name, a, b string) bool {
	switch {
	case a == b:
		return true
	case name == attrRedrive:
		policy, ok := parseRedrive(a)
		other, _ := parseRedrive(b)
		return ok && policy.target() == other.target() && policy.receives == other.receives
	case strings.HasSuffix(name, "Policy"):
		return sameJSON(a, b)
	}
	return false
}

func sameJSON(a, b string) bool {
	var x, y any
	return json.Unmarshal([]byte(a), &x) == nil && json.Unmarshal([]byte(b), &y) == nil && reflect.DeepEqual(x, y)
}

var nameAttributes = wire.Name{JSON: "Attributes", Element: "Attribute", Key: "Name"}

func getQueueAttributes(c *Call) *wire.Error {
	names := c.Request.AttributeNames
	everything := slices.Contains(names, "All")
	read := func() (queue, *wire.Error) { return c.readQueue(c.Queue) }
	if everything || slices.ContainsFunc(names, func(name string) bool { return slices.Contains(counters, name) }) {
		read = c.readStats
	}
	q, err := read()
	if err != nil {
		return err
	}
	all := c.attributesOf(q)
	for _, name := range names {
		if _, known := all[name]; !known && name != "All" {
			return unknownAttribute(name)
		}
	}
	if all[attrKMSKey] == "" {
		delete(all, attrKMSReuse)
	}
	maps.DeleteFunc(all, func(name, value string) bool { return value == "" || !everything && !slices.Contains(names, name) })
	c.Response.Pairs(nameAttributes, sortedPairs(all))
	return nil
}

func setQueueAttributes(c *Call) *wire.Error {
	if len(c.Request.Attributes) == 0 {
		return missing("Attributes")
	}
	given, err := c.givenAttributes()
	if err != nil {
		return err
	}
	if !c.Caller.Admin {
		q, err := c.readQueue(c.Queue)
		if err != nil {
			return err
		}
		return unlessDifferent(c.differentAttribute(q, given))
	}
	if err := c.checkContentDedup(given); err != nil {
		return err
	}
	err = c.update(func(next *metadata, patch *fsm.Patch) *wire.Error {
		next.ModifiedAtMs = time.Now().UnixMilli()
		return c.applyAttributes(given, next, patch)
	})
	if err == nil {
		c.catchUp()
	}
	return err
}

func sortedPairs(m map[string]string) []wire.Pair {
	pairs := make([]wire.Pair, 0, len(m))
	for _, key := range slices.Sorted(maps.Keys(m)) {
		pairs = append(pairs, wire.Pair{Key: key, Value: m[key]})
	}
	return pairs
}
