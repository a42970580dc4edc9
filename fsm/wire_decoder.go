package fsm

import (
	"fmt"

	"github.com/spoolraft/spoolraft/internal/decode"
)

// Limits of the log format. Decoding rejects anything beyond these limits, so that hostile input cannot
// make a node allocate much more memory than the size of that input.
const (
	MaxPayloadBytes  = 32 << 20                     // the upper bound for any configured limit; such a payload fits into one entry of every log store
	MaxTextBytes     = MaxPayloadBytes + traceBytes // a payload and its trace context
	MaxBatchCommands = 1 << 16

	maxTimeMs         = 1 << 50 // small enough not to overflow when converted to any time unit in use
	maxClusterIDBytes = 64
	maxUIDBytes       = 64
)

// ErrMalformed reports that bytes are not in the format that their decoder expects.
var ErrMalformed = decode.ErrMalformed

// LaterError reports that a batch was written by a later release, and uses something that this release
// does not support. A node that finds such a batch in its log must stop.
type LaterError struct{ What string } // What names the part that this version does not support.

func (e LaterError) Error() string {
	return fmt.Sprintf("a later version wrote this entry: it contains %s, which this version does not support; run the version that wrote it, or a later one", e.What)
}

// decoder reads the log format.
type decoder struct {
	decode.Reader
	nested  bool     // whether the decoder is reading the items of an OpSendInOrder
	omitted fieldSet // the fields that are not encoded with each command, because all commands of a [Bundle] share them
	shared  string   // if not empty, a copy of the whole input, which decoded payloads point into; Rest holds the input's unread part
}

// minSharedBytes is the minimum size at which a decoded payload points into its log entry instead of being
// copied. Shorter payloads are copied, because their entry consists mostly of other fields, and sharing
// would keep those bytes in memory too.
const minSharedBytes = 128

// later sets d.Err to a [LaterError], unless the decoder has already failed.
func (d *decoder) later(what string) {
	if d.Err == nil {
		d.Fail()
		d.Err = LaterError{what}
	}
}

func (d *decoder) timeMs() int64 {
	v := d.Int63()
	if v > maxTimeMs {
		d.Fail()
		return 0
	}
	return v
}

func (d *decoder) payload() string {
	b := d.Sized(MaxPayloadBytes)
	if d.shared == "" || len(b) < minSharedBytes {
		return string(b)
	}
	return d.justRead(len(b))
}

// justRead returns the last n bytes that were read, as a substring of d.shared.
func (d *decoder) justRead(n int) string {
	end := len(d.shared) - len(d.Rest)
	return d.shared[end-n : end]
}
