package httpapi

import (
	"net/http"
	"strings"

	"github.com/labstack/echo/v4"

	"github.com/spoolraft/spoolraft/fsm"
)

// This file writes the pages whose items can be too long to be in memory together. Such a page is read and written in
// parts. The client still gets all of it, because programs rely on a page of 1,000 to hold every channel or schedule.

// partBytes is how much of a page's documents, filters or metadata is read at a time.
const partBytes = 512 << 10

// partReader returns at most limit items that follow a name. It may end early.
type partReader[T any] func(after string, limit int) (page[T], *problem)

// respondInParts responds with the page that the request asks for.
func respondInParts[T any](c *request, read partReader[T]) *problem {
	first, p := read(c.query.afterName, c.query.limit)
	if p != nil {
		return p
	}
	if whole := len(first.Items) == c.query.limit || first.Next == ""; whole {
		c.respondJSON(http.StatusOK, first)
		return nil
	}
	c.stream(func() error { return writePage(c, first, read) })
	return nil
}

// streamStats responds with statistics whose first part is the answer to the query.
func (c *request) streamStats(query fsm.Query, first *fsm.QueryResult) {
	pageTotals := query.Kind == fsm.QueryQueues
	count := first.QueueCount
	sum := first.Sum
	query.Kind = fsm.QueryQueues
	read := func(after string, limit int) (page[queueJSON], *problem) {
		query.After = after
		query.Limit = limit
		result, p := c.read(query)
		if pageTotals {
			count += uint64(len(result.Queues))
			for i := range result.Queues {
				sum.Add(&result.Queues[i].Stats)
			}
		}
		return pageOf(result.Queues, result.More, queueOf, queueName), p
	}
	c.stream(func() error {
		if err := c.writePart(`{"queues":`); err != nil {
			return err
		}
		if err := writePage(c, pageOf(first.Queues, true, queueOf, queueName), read); err != nil {
			return err
		}
		return c.writePart(`,"queueCount":` + encodeValue(count) + `,"stats":` + encodeValue(statsOf(&sum)) + "}")
	})
}

// stream responds with the JSON that a function writes.
func (c *request) stream(write func() error) {
	c.set(echo.HeaderContentType, typeJSON)
	c.respond(http.StatusOK)
	if write() != nil || c.writePart("\n") != nil {
		c.outcome = outcomeClientGone
		// Break the response, so that the client cannot mistake it for a whole one.
		_ = http.NewResponseController(c.w).SetWriteDeadline(longAgo)
	}
}

// writePage writes a page, of which it is given the first part.
func writePage[T any](c *request, part page[T], read partReader[T]) error {
	before := `{"items":[`
	for left := c.query.limit; ; {
		for i := range part.Items {
			if err := c.writePart(before + encodeValue(&part.Items[i])); err != nil {
				return err
			}
			before = ","
		}
		left -= len(part.Items)
		if part.Next == "" {
			return c.writePart("]}")
		}
		if left == 0 {
			return c.writePart(`],"next":` + encodeValue(part.Next) + "}")
		}
		var p *problem
		part, p = read(part.Next, left)
		if p != nil {
			return p
		}
	}
}

func encodeValue(v any) string { return strings.TrimSuffix(encodeJSON(v), "\n") }

// writePart writes a part of a response. The request keeps its memory for the next part, unless the client is slow.
func (c *request) writePart(text string) error {
	c.responseMemory.BeginTransfer((*responseReader)(c))
	c.extendWriteDeadline()
	return c.write(text)
}
