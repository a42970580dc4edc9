package httpapi

import (
	"context"
	"net/http"

	"github.com/spoolraft/spoolraft/httpapi/internal/format"
	"github.com/spoolraft/spoolraft/internal/history"
)

// historyJSON holds past statistics of a spool. Each list has one value for each time in
// SampledAt.
type historyJSON struct {
	IntervalSeconds int                    `json:"intervalSeconds"`
	SampledAt       []string               `json:"sampledAt"`
	Stats           pastStatsJSON          `json:"stats"`
	Queues          page[queueHistoryJSON] `json:"queues"`
}

type queueHistoryJSON struct {
	Name  string        `json:"name"`
	UID   string        `json:"uid"`
	Stats pastStatsJSON `json:"stats"`
}

type pastStatsJSON struct {
	Total            []uint64 `json:"total"`
	Visible          []uint64 `json:"visible"`
	Pending          []uint64 `json:"pending"`
	Failed           []uint64 `json:"failed"`
	AddedTotal       []uint64 `json:"addedTotal"`
	AckedTotal       []uint64 `json:"ackedTotal"`
	NackedTotal      []uint64 `json:"nackedTotal"`
	OldestAgeSeconds []uint64 `json:"oldestAgeSeconds"` // 0 if there was no message
	WaitingSeconds   []uint64 `json:"waitingSeconds"`   // 0 if no message was deliverable
}

func readHistory(c *request) *problem {
	if len(c.query.queues) > history.MaxQueues {
		return badRequest("The query parameter queue may be given at most %d times in a history request", history.MaxQueues)
	}
	if p := c.reserveResponse(int64(len(c.query.queues)+1) * historyBytes); p != nil {
		return p
	}
	ctx, cancel := context.WithTimeout(context.Background(), brokerTimeout)
	defer cancel()
	a, err := c.s.broker.History(ctx, history.Query{Period: c.query.period, Spool: c.spool, Queues: c.query.queues})
	if err != nil {
		return unreadable(err)
	}
	out := historyJSON{IntervalSeconds: int(c.query.period.Step().Seconds()), SampledAt: make([]string, len(a.TimesMs)), Stats: pastStatsOf(a.TimesMs, a.Spool)}
	for i, ms := range a.TimesMs {
		out.SampledAt[i] = format.Time(ms)
	}
	out.Queues = pageOf(a.Queues, false, func(q *history.QueuePast) queueHistoryJSON {
		return queueHistoryJSON{q.Name, q.UID, pastStatsOf(a.TimesMs, q.Levels)}
	}, nil)
	c.respondJSON(http.StatusOK, out)
	return nil
}

func pastStatsOf(timesMs []int64, levels []history.Level) pastStatsJSON {
	list := func(value func(i int, l *history.Level) uint64) []uint64 {
		all := make([]uint64, len(levels))
		for i := range levels {
			all[i] = value(i, &levels[i])
		}
		return all
	}
	age := func(i int, sinceMs int64) uint64 {
		if sinceMs == 0 {
			return 0
		}
		return uint64(max(0, timesMs[i]-sinceMs)) / 1000
	}
	return pastStatsJSON{
		Total:            list(func(_ int, l *history.Level) uint64 { return l.Total }),
		Visible:          list(func(_ int, l *history.Level) uint64 { return l.Visible }),
		Pending:          list(func(_ int, l *history.Level) uint64 { return l.Pending }),
		Failed:           list(func(_ int, l *history.Level) uint64 { return l.Failed }),
		AddedTotal:       list(func(_ int, l *history.Level) uint64 { return l.Added }),
		AckedTotal:       list(func(_ int, l *history.Level) uint64 { return l.Acked }),
		NackedTotal:      list(func(_ int, l *history.Level) uint64 { return l.Nacked }),
		OldestAgeSeconds: list(func(i int, l *history.Level) uint64 { return age(i, l.OldestMs) }),
		WaitingSeconds:   list(func(i int, l *history.Level) uint64 { return age(i, l.WaitingSinceMs) }),
	}
}
