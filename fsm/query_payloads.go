package fsm

import (
	"bytes"
	"math"
)

// These are the bounds of a [QueryPayloads]. It ends with the message that reaches one of them.
const (
	MaxSearchTextBytes  = 256
	MaxSearchedMessages = 20_000
	MaxSearchedBytes    = 16 << 20
)

// PayloadSearch says how far a [QueryPayloads] got.
type PayloadSearch struct {
	Searched   uint64 // the payloads that it has read
	Unreadable uint64 // the payloads that it has left out, because this node cannot read them
	Last       uint64 // the number of the last message that it has passed
}

// searchPayloads serves QueryPayloads. It reads from the disk, so it must run on an [Image].
func (m *Machine) searchPayloads(nowMs int64, query *Query, a *QueryResult) {
	q, ok := m.peek(query.Spool, query.Queue, nowMs)
	switch {
	case !ok:
		a.Code = CodeQueueNotFound
		return
	case query.Limit < 1 || query.Text == "" || len(query.Text) > MaxSearchTextBytes:
		a.Code = CodeInvalidCommand
		return
	}
	a.QueueNumber = q.number
	tenant, known := q.tenants.ids.Get(query.Tenant)
	if query.AfterMessage == math.MaxUint64 || query.Tenant != "" && !known {
		return
	}
	scan := payloadScan{q: q, limit: query.Limit, nowMs: nowMs, finder: newTextFinder(query.Text), result: a}
	var passed, readBytes int
	q.ascendListed(query, func(number uint64, x message) bool {
		a.More = passed == MaxSearchedMessages || readBytes >= MaxSearchedBytes
		if a.More || query.abandoned() {
			return false
		}
		passed++
		a.Search.Last = number
		isOfTenant := !known || x.tenant == tenant
		if !isOfTenant || query.State != AnyState && x.stateAt(nowMs) != query.State {
			return true
		}
		readBytes += int(x.payload.size())
		d := Delivery{ID: MessageID{q.number, number}}
		d.Trace, d.Envelope, d.Payload, d.placed = m.shared.read(q, number, x.payload)
		scan.batch = append(scan.batch, d)
		scan.batchBytes += int(x.payload.size())
		if len(scan.batch) == searchBatchMessages || scan.batchBytes >= searchBatchBytes {
			scan.searchBatch()
		}
		return !a.More
	})
	scan.searchBatch()
}

// A search loads its payloads in batches, because adjacent ones take a single read.
const (
	searchBatchMessages = 512
	searchBatchBytes    = 256 << 10
)

// payloadScan adds the matches among a queue's messages to a result.
type payloadScan struct {
	q      *queue
	limit  int
	nowMs  int64
	finder *textFinder
	result *QueryResult

	batch      []Delivery
	batchBytes int
}

// searchBatch empties the batch. If the page fills up first, it makes the search continue after the last match.
func (s *payloadScan) searchBatch() {
	a := s.result
	_ = (&Result{Deliveries: s.batch}).Load() // A payload that cannot be read keeps its place.
	for i := range s.batch {
		d := &s.batch[i]
		if len(a.Messages) == s.limit {
			a.More = true
			a.Search.Last = a.Messages[s.limit-1].ID.Message
			break
		}
		if d.placed != nil {
			a.Search.Unreadable++
			continue
		}
		a.Search.Searched++
		if s.finder.isIn(d.Payload) {
			x, _ := s.q.messages.get(d.ID.Message)
			a.Messages = append(a.Messages, s.q.describe(d.ID.Message, x, s.nowMs))
		}
	}
	s.batch = s.batch[:0]
	s.batchBytes = 0
}

// textFinder finds a text in payloads, which may be binary. ASCII letters match in either case.
type textFinder struct {
	text   []byte
	window []byte // a part of the payload, in lower case
}

const searchWindowBytes = 32 << 10

func newTextFinder(text string) *textFinder {
	return &textFinder{text: appendLower(nil, text), window: make([]byte, 0, searchWindowBytes)}
}

func (f *textFinder) isIn(payload string) bool {
	step := searchWindowBytes - len(f.text) + 1 // The windows overlap, so each match lies within one.
	for at := 0; at < len(payload); at += step {
		end := min(at+searchWindowBytes, len(payload))
		if bytes.Contains(appendLower(f.window, payload[at:end]), f.text) {
			return true
		}
	}
	return false
}

func appendLower(b []byte, text string) []byte {
	from := len(b)
	b = append(b, text...)
	for i, c := range b[from:] {
		if 'A' <= c && c <= 'Z' {
			b[from+i] = c + 'a' - 'A'
		}
	}
	return b
}
