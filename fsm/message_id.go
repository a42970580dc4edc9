package fsm

import (
	"cmp"
	"iter"
	"strconv"

	"github.com/spoolraft/spoolraft/fsm/internal/table"
)

// MessageID identifies a message by its queue's number in the cluster and its own number in the queue.
// Both numbers start at 1.
type MessageID struct {
	Queue   uint64
	Message uint64
}

// String returns the id as the API shows it.
func (id MessageID) String() string {
	return strconv.FormatUint(id.Queue, 10) + "-" + strconv.FormatUint(id.Message, 10)
}

// Compare orders ids by queue, and then by message.
func (id MessageID) Compare(other MessageID) int {
	return cmp.Or(cmp.Compare(id.Queue, other.Queue), cmp.Compare(id.Message, other.Message))
}

// idsIn yields the first field of each of a table's rows, and the id that starts in the given column.
func idsIn[R table.Row, V comparable](t *table.Table[R, V], column int) iter.Seq2[uint64, MessageID] {
	return func(yield func(uint64, MessageID) bool) {
		var r R
		for c := t.Seek(table.Key{}); ; {
			if _, ok := c.Next(&r); !ok || !yield(r[0], MessageID{r[column], r[column+1]}) {
				return
			}
		}
	}
}
