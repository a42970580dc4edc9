package propose

import (
	"sync/atomic"
	"time"
)

// bulkTime is how long after an entry of bulk work the batcher expects more.
const bulkTime = 100 * time.Millisecond

// storesBulk reports whether a batch has commands of the ordinary lane, and the size of a [kindSendBatch].
func (b *batch) storesBulk() bool { return b.hasOrdinary() && b.bytes > sendBatchBytes }

// bulkWork remembers when the last entry of an import or a drain was proposed.
type bulkWork struct{ last atomic.Pointer[time.Time] }

func (w *bulkWork) note(p *proposal) {
	bundled := p.commands - len(p.items)
	if p.storesBulk() || bundled >= batchMessages {
		w.last.Store(new(p.begun))
	}
}

// CarriesBulk reports whether the log is busy with bulk work, which lengthens the time of every entry.
func (b *Batcher) CarriesBulk() bool {
	last := b.bulk.last.Load()
	return last != nil && time.Since(*last) < bulkTime
}
