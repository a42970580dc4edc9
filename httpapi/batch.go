package httpapi

import (
	"errors"
	"net/http"
	"slices"
	"sync"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/batch"
	"github.com/spoolraft/spoolraft/httpapi/internal/input"
)

const (
	// maxBatchBytes is the length limit of a batch body. The payload limit also applies to each item.
	maxBatchBytes = 32 << 20
	// maxDeliveredBytes limits the payloads of one response, unless it has only one message.
	maxDeliveredBytes = 8 << 20
)

// CheckSendItem validates the JSON of one send-batch item as the API does. It does not check the payload
// limit, because each node configures its own. The error states only what is wrong with the item.
func CheckSendItem(item []byte) error { return batch.CheckSend(item) }

// batchPlan holds the commands for a batch's valid items, and collects the results of all items.
type batchPlan struct {
	commands []fsm.Command
	items    []int         // for each command, the index of its item
	ordered  map[int][]int // the item indexes of each OpSendInOrder command, keyed by the index of its first item
	results  []batch.Result
	counts   []itemCount
}

// itemCount is the number of items that had one outcome.
type itemCount struct {
	outcome string
	items   int
}

// sparePlans holds empty plans for reuse, because a plan often needs more memory than the request from
// which it is built.
var sparePlans = sync.Pool{New: func() any { return new(batchPlan) }}

func newBatchPlan(items int) *batchPlan {
	b := sparePlans.Get().(*batchPlan)
	b.commands, b.items = slices.Grow(b.commands, items), slices.Grow(b.items, items)
	b.results = slices.Grow(b.results, items)[:items]
	return b
}

// recycle lets another request use the plan. The caller must ensure that nothing still refers to the
// plan's commands.
func (b *batchPlan) recycle() {
	clear(b.commands)
	clear(b.results)
	*b = batchPlan{commands: b.commands[:0], items: b.items[:0], results: b.results[:0], counts: b.counts[:0]}
	sparePlans.Put(b)
}

// add returns a new command for the given item. The caller fills in the command.
func (b *batchPlan) add(item int) *fsm.Command {
	b.commands = append(b.commands, fsm.Command{})
	b.items = append(b.items, item)
	return &b.commands[len(b.commands)-1]
}

func (b *batchPlan) reject(item int, p *problem) {
	failure := &batch.Failure{Kind: p.kind, Message: p.message, Details: p.details, RetryAfterSeconds: p.retryAfterSeconds}
	b.record(item, batch.Result{Status: p.status, Failure: failure}, p.label())
}

// record stores an item's result, and counts its outcome for the metrics.
func (b *batchPlan) record(item int, result batch.Result, outcome string) {
	b.results[item] = result
	for i := range b.counts {
		if b.counts[i].outcome == outcome {
			b.counts[i].items++
			return
		}
	}
	b.counts = append(b.counts, itemCount{outcome, 1})
}

func mayHaveApplied(o fsm.Outcome) bool { return !errors.Is(o.Err, fsm.ErrNotApplied) }

// runBatch proposes the plan's commands and writes the response. It calls the succeeded callback to build
// the result of each command that was not rejected.
func (c *request) runBatch(b *batchPlan, encoding batch.Encoding, succeeded func(item int, r *fsm.Result) batch.Result) *problem {
	settled := true // Recycle the plan only if no command ended with an error. After an error, the broker may still be using the command.
	if len(b.commands) > 0 {
		record := func(item int, o *fsm.Outcome) {
			c.countDedupHit(&o.Result)
			if p := c.problemOfOutcome(o); p != nil {
				b.reject(item, p)
			} else if result := succeeded(item, &o.Result); result.Status == http.StatusOK {
				b.record(item, result, outcomeDuplicate)
			} else {
				b.record(item, result, outcomeOK)
			}
		}
		outcomes := c.s.broker.DoAll(c.batchContext(b.commands), b.commands)
		if c.withdrawn != nil && !slices.ContainsFunc(outcomes, mayHaveApplied) {
			return c.withdrawn
		}
		for i := range outcomes {
			o, ordered := &outcomes[i], b.ordered[b.items[i]]
			settled = settled && o.Err == nil
			if ordered == nil {
				record(b.items[i], o)
			}
			for n, item := range ordered {
				record(item, new(o.Item(n)))
			}
		}
	}
	c.items = len(b.results)
	for _, count := range b.counts {
		c.traceItems(count.outcome, count.items)
		c.s.metrics.items.WithLabelValues(c.op.name, count.outcome).Add(float64(count.items))
	}
	body := encoding.EncodeResults(b.results)
	if settled {
		b.recycle()
	}
	c.itemMemory.Set(0) // A client that reads slowly must not keep other batches waiting.
	_ = c.respondBody(http.StatusOK, encoding.MediaType(), input.AsString(body))
	return nil
}

func (c *request) problemOfOutcome(o *fsm.Outcome) *problem {
	if o.Err != nil {
		return problemOfError(o.Err)
	}
	return c.problemOf(&o.Result)
}
