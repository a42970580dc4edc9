package httpapi

import (
	"net/http"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/format"
)

// page is one page of a listing.
type page[T any] struct {
	Items []T    `json:"items"`
	Next  string `json:"next,omitempty"` // absent on the last page
}

type statsJSON struct {
	Total           uint64 `json:"total"`
	DataBytes       uint64 `json:"dataBytes"`
	Delayed         uint64 `json:"delayed"`
	Visible         uint64 `json:"visible"`
	Pending         uint64 `json:"pending"`
	Failed          uint64 `json:"failed"`
	Unavailable     uint64 `json:"unavailable"`
	AddedTotal      uint64 `json:"addedTotal"`
	AckedTotal      uint64 `json:"ackedTotal"`
	NackedTotal     uint64 `json:"nackedTotal"`
	ReleasedTotal   uint64 `json:"releasedTotal"`
	FailedTotal     uint64 `json:"failedTotal"`
	DiscardedTotal  uint64 `json:"discardedTotal"`
	ExpiredTotal    uint64 `json:"expiredTotal"`
	OldestCreatedAt string `json:"oldestCreatedAt,omitempty"` // omitted if there are no messages
	SampledAt       string `json:"sampledAt,omitempty"`
	StartedAt       string `json:"startedAt,omitempty"`
	AsOf            string `json:"asOf,omitempty"` // a token that a client passes to a bulk job to limit it to the messages counted here (see formatPoint); omitted for a spool

	DeadLetteredTotal uint64 `json:"deadLetteredTotal,omitempty"`
	ReplacedTotal     uint64 `json:"replacedTotal,omitempty"`
	UngroupedTotal    uint64 `json:"ungroupedTotal,omitempty"`
	Groups            uint64 `json:"groups,omitempty"`
	ReadyGroups       uint64 `json:"readyGroups,omitempty"`
	FailedGroups      uint64 `json:"failedGroups,omitempty"`
	WaitingReceives   uint64 `json:"waitingReceives,omitempty"`
	LastReceiveAt     string `json:"lastReceiveAt,omitempty"`
	OldestActiveAt    string `json:"oldestActiveAt,omitempty"`
	DeliverableSince  string `json:"deliverableSince,omitempty"`
	FailedExpiresAt   string `json:"failedExpiresAt,omitempty"`
	Results           uint64 `json:"results,omitempty"`
	ResultBytes       uint64 `json:"resultBytes,omitempty"`
	Tenants           uint64 `json:"tenants,omitempty"`
	QuietSince        string `json:"quietSince,omitempty"`
	UnackedSeconds    int64  `json:"unackedSeconds,omitempty"`
	PostponedSeconds  int64  `json:"postponedSeconds,omitempty"`
}

func statsOf(s *fsm.Stats) statsJSON {
	t := &s.Totals
	return statsJSON{
		Total: s.Total, DataBytes: s.DataBytes,
		Delayed: s.Delayed, Visible: s.Visible, Pending: s.Pending, Failed: s.Failed, Unavailable: s.Unavailable,
		AddedTotal: t.Added, AckedTotal: t.Acked, NackedTotal: t.Nacked, ReleasedTotal: t.Released,
		FailedTotal: t.Failed, DiscardedTotal: t.Discarded, ExpiredTotal: t.Expired,
		OldestCreatedAt: format.OptionalTime(s.OldestMs), SampledAt: format.OptionalTime(s.SampledAtMs), StartedAt: format.OptionalTime(s.StartedAtMs), AsOf: formatPoint(s.AsOf),
		DeadLetteredTotal: t.DeadLettered, Groups: s.Groups, ReadyGroups: s.ReadyGroups, FailedGroups: s.FailedGroups,
		ReplacedTotal: t.Replaced, UngroupedTotal: t.Ungrouped,
		WaitingReceives: s.WaitingConsumers, LastReceiveAt: format.OptionalTime(s.LastReceiveMs), OldestActiveAt: format.OptionalTime(s.OldestActiveMs),
		DeliverableSince: format.OptionalTime(s.DeliverableSinceMs), FailedExpiresAt: format.OptionalTime(s.FailedExpiresAtMs),
		Tenants: s.Tenants, QuietSince: format.OptionalTime(s.QuietSinceMs), UnackedSeconds: s.UnackedMs / 1000,
		PostponedSeconds: s.Starving.PostponedMs / 1000, Results: s.Finished, ResultBytes: s.OutputBytes,
	}
}

type spoolStatsJSON struct {
	QueueCount uint64          `json:"queueCount"`
	Stats      statsJSON       `json:"stats"`
	Queues     page[queueJSON] `json:"queues"`
}

// messageJSON is a message in a listing. Fields that do not apply are omitted.
type messageJSON struct {
	ID             string         `json:"id"`
	State          string         `json:"state"`
	Retries        uint32         `json:"retries"`
	CreatedAt      string         `json:"createdAt,omitempty"`
	VisibleAt      string         `json:"visibleAt,omitempty"`
	LeaseExpiresAt string         `json:"leaseExpiresAt,omitempty"`
	ExpiresAt      string         `json:"expiresAt,omitempty"`
	FailedAt       string         `json:"failedAt,omitempty"`
	FailedBy       string         `json:"failedBy,omitempty"`
	Reason         string         `json:"reason,omitempty"`
	MovedFrom      *format.Origin `json:"movedFrom,omitempty"`
	Tenant         string         `json:"tenant,omitempty"`
	Priority       uint8          `json:"priority,omitempty"`
	Topic          string         `json:"topic,omitempty"`
	PublishID      string         `json:"publishId,omitempty"`
	format.Identity
	Handle string `json:"handle,omitempty"`
}

// pageOf converts the results of a query to a page. If more results exist, it calls last() on the final
// result to get the cursor for the next page.
func pageOf[F, T any](found []F, more bool, item func(*F) T, last func(*F) string) page[T] {
	out := page[T]{Items: make([]T, len(found))}
	for i := range found {
		out.Items[i] = item(&found[i])
	}
	if more && len(found) > 0 {
		out.Next = last(&found[len(found)-1])
	}
	return out
}

func queueName(q *fsm.QueueStats) string { return q.Name }

func listQueues(c *request) *problem {
	result, p := c.read(fsm.Query{Kind: fsm.QueryQueues, Match: c.query.match, Limit: c.query.limit, After: c.query.afterName})
	if p != nil {
		return p
	}
	c.respondJSON(http.StatusOK, pageOf(result.Queues, result.More, queueOf, queueName))
	return nil
}

// preferPageTotals is the value of the Prefer header with which a program that reads every page of the statistics
// avoids adding up the whole spool for each.
const preferPageTotals = "page-totals"

func readStats(c *request) *problem {
	query := fsm.Query{Kind: fsm.QueryStats, Names: c.query.queues, Match: c.query.match, Limit: c.query.limit, After: c.query.afterName, MaxBytes: partBytes}
	pageTotals := c.prefers(preferPageTotals)
	if pageTotals {
		query.Kind = fsm.QueryQueues
	}
	result, p := c.read(query)
	if p != nil {
		return p
	}
	if pageTotals {
		c.set("Preference-Applied", preferPageTotals)
		result.QueueCount, result.Sum = uint64(len(result.Queues)), sumOf(result.Queues, c.s.broker.NowMs())
	}
	if cutShort := result.More && len(result.Queues) < query.Limit; cutShort && len(query.Names) > 0 {
		c.streamStats(query, &result)
		return nil
	}
	c.respondJSON(http.StatusOK, spoolStatsJSON{
		QueueCount: uint64(result.QueueCount),
		Stats:      statsOf(&result.Sum),
		Queues:     pageOf(result.Queues, result.More, queueOf, queueName),
	})
	return nil
}

// sumOf adds up the statistics of queues that were read together, or returns empty ones for nowMs.
func sumOf(queues []fsm.QueueStats, nowMs int64) fsm.Stats {
	if len(queues) > 0 {
		nowMs = queues[0].Stats.SampledAtMs
	}
	sum := fsm.Stats{SampledAtMs: nowMs, StartedAtMs: nowMs}
	for i := range queues {
		sum.Add(&queues[i].Stats)
	}
	return sum
}

func listMessages(c *request) *problem {
	if c.query.handle && !c.loadSealer() {
		return unreadable(fsm.ErrNoState)
	}
	result, p := c.read(c.messagesQuery())
	if p != nil {
		return p
	}
	if p := c.checkCursor(&result); p != nil {
		return p
	}
	last := func(m *fsm.MessageInfo) string { return format.ID(m.ID) }
	c.respondJSON(http.StatusOK, pageOf(result.Messages, result.More, c.messageOf, last))
	return nil
}

func (c *request) messagesQuery() fsm.Query {
	return fsm.Query{
		Kind: fsm.QueryMessages, Queue: c.queue, State: c.query.state, Tenant: c.query.tenant, Group: c.query.group,
		Limit: c.query.limit, AfterMessage: c.query.afterID.Message, ByReason: c.query.reason,
	}
}

func (c *request) checkCursor(a *fsm.QueryResult) *problem {
	if after := c.query.afterID; after.Queue != 0 && after.Queue != a.QueueNumber {
		return badRequest("The query parameter after is the id of a message of another queue")
	}
	return nil
}

func (c *request) messageOf(m *fsm.MessageInfo) messageJSON {
	out := messageJSON{
		ID:             format.ID(m.ID),
		State:          stateNames[m.State],
		Retries:        m.Retries,
		CreatedAt:      format.OptionalTime(m.CreatedAtMs),
		VisibleAt:      format.OptionalTime(m.VisibleAtMs),
		LeaseExpiresAt: format.OptionalTime(m.LeaseExpiresAtMs),
		ExpiresAt:      format.OptionalTime(m.ExpiresAtMs),
		FailedAt:       format.OptionalTime(m.FailedAtMs),
		FailedBy:       format.Failure(m.Failure),
		Reason:         format.Reason(m.Reason, m.Failure),
		Tenant:         m.Tenant,
		Priority:       m.Priority,
		MovedFrom:      format.OriginOf(m.Origin),
		Identity:       format.IdentityOf(m.StableID, m.First),
	}
	if p := m.Publication; p != nil {
		out.Topic, out.PublishID = p.Topic, format.ID(p.ID)
	}
	if c.query.handle {
		out.Handle = c.sealer.Seal(fsm.Token{Sort: fsm.Handle, Queue: m.ID.Queue, Message: m.ID.Message, Moves: m.Moves})
	}
	return out
}
