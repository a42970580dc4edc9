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

// searchPayloads serves QueryPayloads. It reads from the disk, so it must run on an [Image]. It holds one payload at a time.
func (m *Machine) searchPayloads(nowMs int64, query *Query, a *Answer) {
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
	finder := newTextFinder(query.Text)
	var passed, readBytes int
	q.ascendListed(query, func(number uint64, x message) bool {
		a.More = len(a.Messages) == query.Limit || passed == MaxSearchedMessages || readBytes >= MaxSearchedBytes
		if a.More || query.abandoned() {
			return false
		}
		passed++
		a.Search.Last = number
		info := q.describe(number, x, nowMs)
		isSelected := (!known || x.tenant == tenant) && (query.State == AnyState || info.State == query.State)
		if !isSelected {
			return true
		}
		readBytes += int(x.payload.size())
		trace, envelope, payload, placed := m.shared.read(q, number, x.payload)
		if load(&trace, &envelope, &payload, &placed) != nil {
			a.Search.Unreadable++
			return true
		}
		a.Search.Searched++
		if finder.isIn(payload) {
			a.Messages = append(a.Messages, info)
		}
		return true
	})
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
