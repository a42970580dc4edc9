package httpapi

import (
	"cmp"
	"fmt"
	"net/url"
	"regexp/syntax"
	"slices"
	"strconv"
	"strings"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/batch"
	"github.com/spoolraft/spoolraft/httpapi/internal/input"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs"
	"github.com/spoolraft/spoolraft/internal/history"
	"github.com/spoolraft/spoolraft/internal/nearmiss"
)

// param is a query parameter. Two parameters can share a name if they accept different values.
type param uint8

const (
	paramWait param = iota
	paramHandle
	paramMode
	paramUID
	paramMatch
	paramLimit
	paramAfterName
	paramAfterID
	paramState
	paramTenant
	paramQueue
	paramMax
	paramTo
	paramInstance
	paramConsistency
	paramID
	paramPeriod
	paramLease
	paramReceiveKey
	paramPerGroup
	paramLeasesOnly
	paramRepeatable
	paramRestartRetention
	paramAfterTopic
	paramAfterTenant
	paramOrder
	paramGroup
	paramReason
	paramReasonContains
	paramPrefix
	paramUntil
	paramReference
	paramStage
	paramAfterResult

	paramCount
)

var paramNames = [paramCount]string{
	"waitSeconds", "handle", "mode", "uid", "match", "limit", "after", "after", "state", "tenant", "queue", "max", "to", "instance", "consistency", "id", "period",
	"leaseSeconds", "receiveKey", "perGroup", "leasesOnly", "repeatable", "restartRetention", "after", "after", "order", "group",
	"reason", "reasonContains", "prefix", "until", "id", "state", "after",
}

// paramSet is the set of query parameters that an operation accepts.
type paramSet uint64

func (p param) bit() paramSet { return 1 << p }

var (
	pageParams = paramLimit.bit() | paramAfterName.bit()
	listParams = paramMatch.bit() | pageParams

	messageParams = paramState.bit() | paramTenant.bit() | paramGroup.bit() | paramLimit.bit() | paramAfterID.bit() | paramHandle.bit() | paramConsistency.bit()

	reasonParams = paramReason.bit() | paramReasonContains.bit()

	// receiveOptions are the parameters of a receive that need [Broker.ReceiveWith].
	receiveOptions = paramLease.bit() | paramReceiveKey.bit()
)

// These are the defaults and limits of query parameters.
const (
	defaultWaitSeconds = 20
	maxWaitSeconds     = 60
	defaultLimit       = 100
	maxLimit           = 1000
	maxMatchBytes      = 1024
	maxQueueParams     = 1000
	maxUIDBytes        = 64

	// maxMatchSteps limits the instructions of a compiled regular expression, and so the work of
	// matching it against each name. Only counted repetitions such as a{1000} can exceed the limit.
	// They can compile to hundreds of thousands of instructions.
	maxMatchSteps = 2 * maxMatchBytes
)

// queryValues holds the parsed query parameters of a request.
type queryValues struct {
	given       paramSet
	waitSeconds int
	max         int
	handle      bool
	drain       bool
	uid         string
	match       string
	prefix      string
	limit       int
	afterName   string
	byBacklog   bool // whether tenants are ordered by their backlogs instead of their names
	afterID     fsm.MessageID
	state       fsm.MessageState
	tenant      string
	group       string
	reason      fsm.ReasonFilter
	queues      []string
	to          string // the node that should become the leader
	instance    string // the instance id, which distinguishes nodes with the same name
	stale       bool   // whether a read of this node's own state is enough
	id          fsm.MessageID
	stableID    bool // whether the id field holds an [fsm.StableID]
	period      history.Period
	untilAny    bool
	reference   string // an id, a stable id or a result token
	stage       fsm.Stage

	leaseSeconds     int // 0 for the queue's lease timeout
	receiveKey       string
	perGroup         int
	leasesOnly       bool
	repeatable       bool
	restartRetention bool
}

// readQuery validates and stores the query parameters. It rejects an unknown or repeated parameter,
// because ignoring it would silently deny the client an effect that the client expects.
func (c *request) readQuery() *problem {
	c.query.waitSeconds, c.query.limit = defaultWaitSeconds, defaultLimit
	if c.r.URL.RawQuery == "" {
		return nil
	}
	for part := range strings.SplitSeq(c.r.URL.RawQuery, "&") {
		if part == "" {
			continue
		}
		rawName, rawValue, _ := strings.Cut(part, "=")
		name, err := url.QueryUnescape(rawName)
		if err != nil {
			return badRequest("The query string is malformed: %% must be followed by two hexadecimal digits")
		}
		value, err := url.QueryUnescape(rawValue)
		if err != nil {
			return badRequest("The query string is malformed: %% must be followed by two hexadecimal digits")
		}
		if p := c.readParam(name, value); p != nil {
			return p
		}
	}
	return nil
}

func (c *request) readParam(name, value string) *problem {
	for p := range paramCount {
		if paramNames[p] != name || c.op.query&p.bit() == 0 {
			continue
		}
		if c.query.given&p.bit() != 0 && p != paramQueue {
			return badRequest("The query parameter %s is given more than once", name)
		}
		c.query.given |= p.bit()
		if isCompiled := p == paramMatch && len(value) <= maxMatchBytes; isCompiled {
			if refusal := c.reserveResponse(matchBytes(value)); refusal != nil {
				return refusal
			}
		}
		if mistake := c.query.set(p, value); mistake != "" {
			return badRequest("The query parameter %s %s", name, mistake)
		}
		return nil
	}
	if len(name) > maxUIDBytes {
		return badRequest("The request has an unknown query parameter")
	}
	return badRequest("This request does not accept the query parameter %s. %s", strconv.QuoteToASCII(name), c.op.query.advice(name))
}

// advice names the parameter that an unknown name was meant to be, or else all that there are.
func (takes paramSet) advice(unknown string) string {
	var names []string
	for p := range paramCount {
		if takes&p.bit() != 0 {
			names = append(names, paramNames[p])
		}
	}
	if meant := nearmiss.Meant(unknown, nearmiss.Names(names...)); meant != "" {
		return "The right name is " + meant
	}
	return "It accepts " + cmp.Or(strings.Join(names, ", "), "none")
}

// set stores the value of p, or returns what is wrong with it.
func (q *queryValues) set(p param, value string) (mistake string) {
	switch p {
	case paramWait:
		return setNumber(value, 0, maxWaitSeconds, &q.waitSeconds)
	case paramMax:
		return setNumber(value, 1, batch.MaxItems, &q.max)
	case paramLimit:
		return setNumber(value, 1, maxLimit, &q.limit)
	case paramLease:
		return setNumber(value, 1, fsm.MaxLeaseTimeoutSeconds, &q.leaseSeconds)
	case paramPerGroup:
		return setNumber(value, 1, batch.MaxItems, &q.perGroup)
	case paramLeasesOnly:
		return setBool(value, &q.leasesOnly)
	case paramHandle:
		return setBool(value, &q.handle)
	case paramRepeatable:
		return setBool(value, &q.repeatable)
	case paramRestartRetention:
		return setBool(value, &q.restartRetention)
	case paramReceiveKey:
		if q.receiveKey = strings.Trim(value, " "); !input.ValidKey(q.receiveKey) {
			return "must be 1 to " + strconv.Itoa(input.MaxKeyBytes) + " printable ASCII characters"
		}
	case paramConsistency:
		if value != "stale" {
			return "must be stale or be omitted"
		}
		q.stale = true
	case paramMode:
		if value != "force" && value != "drain" {
			return "must be force or drain"
		}
		q.drain = value == "drain"
	case paramUID:
		// Reject an empty uid, because it would match any queue and so disable the check that the client asked
		// for.
		if value == "" || len(value) > maxUIDBytes || !input.Printable(value) {
			return "must be the uid of a queue or a topic"
		}
		q.uid = value
	default:
		return q.setFilter(p, value)
	}
	return ""
}

func setNumber(value string, low, high uint64, to *int) (mistake string) {
	n, ok := input.ParseNumber(value, low, high)
	if !ok {
		return fmt.Sprintf("must be a whole number from %d to %d", low, high)
	}
	*to = int(n)
	return ""
}

func setBool(value string, to *bool) (mistake string) {
	if value != "true" && value != "false" {
		return "must be true or false"
	}
	*to = value == "true"
	return ""
}

func checkMatch(match string) string {
	if len(match) > maxMatchBytes {
		return "must be an RE2 expression of at most " + strconv.Itoa(maxMatchBytes) + " bytes"
	}
	expression, err := syntax.Parse(match, syntax.Perl)
	if err != nil {
		return "must be a valid RE2 expression"
	}
	if program, err := syntax.Compile(expression.Simplify()); err != nil || len(program.Inst) > maxMatchSteps {
		return "must be an RE2 expression with fewer repetitions: its counts, as in {1,100}, add up to too many"
	}
	return ""
}

func (q *queryValues) setFilter(p param, value string) (mistake string) {
	switch p {
	case paramMatch:
		q.match = value
		return checkMatch(value)
	case paramAfterName:
		if value != "" && !fsm.ValidName(value) {
			return "must be a name, such as the next field of the previous page"
		}
		q.afterName = value
	case paramPrefix:
		if q.prefix = value; !fsm.ValidScheduleName(value) {
			return "must be the beginning of a name: 1 to " + strconv.Itoa(fsm.MaxScheduleNameBytes) + " characters from A-Z a-z 0-9 _ : -"
		}
	case paramAfterTopic:
		if value != "" && !fsm.ValidTopicName(value) {
			return "must be the name of a topic, such as the next field of the previous page"
		}
		q.afterName = value
	case paramTenant:
		if q.tenant = value; !fsm.ValidTenant(value) {
			return "must be the name of a tenant: 1 to 128 printable ASCII characters without spaces"
		}
	case paramGroup:
		if q.group = value; !fsm.ValidGroup(value) {
			return "must be the name of a group: 1 to 128 printable ASCII characters without spaces"
		}
	case paramReason, paramReasonContains:
		if err := setReason(&q.reason, value, p == paramReasonContains); err != nil {
			return err.Error()
		}
	case paramAfterTenant:
		if value != "" && !fsm.ValidTenant(value) {
			return "must be the name of a tenant, such as the next field of the previous page"
		}
		q.afterName = value
	case paramOrder:
		if value != "name" && value != "backlog" {
			return "must be name or backlog"
		}
		q.byBacklog = value == "backlog"
	case paramAfterID:
		var ok bool
		if q.afterID, ok = parseID(value); value != "" && !ok {
			return "must be a message id, such as the next field of the previous page"
		}
	case paramAfterResult:
		var ok bool
		if q.afterID, ok = parseID(value); value != "" && !ok { // It has a time in place of the queue's number.
			return "must be the next field of the previous page"
		}
	case paramUntil:
		if value != "all" && value != "any" {
			return "must be all or any"
		}
		q.untilAny = value == "any"
	case paramReference:
		q.reference = value
	case paramStage:
		at := slices.Index(stageNames[fsm.StageSucceeded:fsm.StageGone], value)
		if at < 0 {
			return "must be succeeded, failed, cancelled, expired, replaced, continued or moved"
		}
		q.stage = fsm.StageSucceeded + fsm.Stage(at)
	case paramID:
		var ok bool
		if stable, isUUID := sqs.ParseMessageID(value); isUUID {
			q.id, q.stableID = fsm.MessageID(stable), true
		} else if q.id, ok = parseID(value); !ok {
			return "must be the id of a message, or its stable id, which is also its SQS MessageId"
		}
	case paramPeriod:
		if value != "hour" && value != "day" {
			return "must be hour or day"
		}
		if value == "day" {
			q.period = history.Day
		}
	case paramState:
		var ok bool
		if q.state, ok = parseState(value); !ok {
			return "must be delayed, visible, pending, failed or unavailable"
		}
	case paramTo:
		if !validNode(value) {
			return "must be the name of a node"
		}
		q.to = value
	case paramInstance:
		// An instance tells apart nodes that have had the same name. Reject an empty instance, because it would
		// match any node of that name and so disable the check that the client asked for.
		if !validNode(value) {
			return "must be the instance of a node"
		}
		q.instance = value
	case paramQueue:
		if !fsm.ValidName(value) {
			return "must be the name of a queue"
		}
		if len(q.queues) == maxQueueParams {
			return "may be given at most " + strconv.Itoa(maxQueueParams) + " times"
		}
		q.queues = append(q.queues, value)
	}
	return ""
}

// parseID parses a message id of the form QUEUE-MESSAGE.
func parseID(s string) (fsm.MessageID, bool) {
	left, right, _ := strings.Cut(s, "-")
	q, ok := parseIDPart(left)
	m, ok2 := parseIDPart(right)
	if !ok || !ok2 {
		return fsm.MessageID{}, false
	}
	return fsm.MessageID{Queue: q, Message: m}, true
}

// parseIDPart reads a number as [format.ID] writes it.
func parseIDPart(s string) (uint64, bool) {
	if s == "" || s[0] < '1' || s[0] > '9' {
		return 0, false
	}
	n, err := strconv.ParseUint(s, 10, 64)
	return n, err == nil
}

// stateNames are the names of message states in the API.
var stateNames = [...]string{
	fsm.StateDelayed:     "delayed",
	fsm.StateVisible:     "visible",
	fsm.StatePending:     "pending",
	fsm.StateFailed:      "failed",
	fsm.StateUnavailable: "unavailable",
}

func parseState(s string) (fsm.MessageState, bool) {
	for state, name := range stateNames {
		if name == s && s != "" {
			return fsm.MessageState(state), true
		}
	}
	return fsm.AnyState, false
}
