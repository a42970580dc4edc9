package propose

import (
	"encoding/binary"
	"fmt"
	"unsafe"

	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/fsm"
)

// This file encodes forwarded commands and their results.

// appendProposal encodes the commands that a follower forwards to the leader. The commands are preceded by
// a list of runs, which says which commands were submitted together in one DoAll call (see [CallID]). A
// run covers consecutive commands of the same call, and consists of their count and the call's number.
func appendProposal(dst []byte, items []*Item) []byte {
	if dst == nil {
		dst = peer.Buffer(encodedBytes(items))
	}
	for first := 0; first < len(items); {
		end := first + 1
		for end < len(items) && items[end].call.number == items[first].call.number {
			end++
		}
		dst = binary.AppendUvarint(dst, uint64(end-first))
		dst = binary.AppendUvarint(dst, items[first].call.number)
		first = end
	}
	return appendCommands(append(dst, 0), items)
}

func appendCommands(dst []byte, items []*Item) []byte {
	return fsm.AppendCommandsFunc(dst, len(items), func(i int) *fsm.Command { return items[i].cmd })
}

// encodedBytes returns a buffer capacity that is usually enough to encode the items as an entry or a
// frame. The estimate adds little slack, because a stored message can point into an entry's buffer and so
// keep the whole buffer in memory.
func encodedBytes(items []*Item) int {
	size := 256
	for _, i := range items {
		c := i.cmd
		size += (1+len(c.Sends()))*(24+len(c.Spool)+len(c.Queue)+len(c.Topic)) + c.DataBytes() + len(c.Reason)
	}
	return size
}

// callRun describes consecutive commands of a forwarded frame that belong to one call of
// [Dispatcher.DoAll]. It holds the number of commands and the number that identifies the call. The leader
// needs to know the call, because commands of the same call may share a deduplication key.
type callRun struct{ commands, call uint64 }

// decodeProposal decodes commands into b. Their payloads may point into data.
func decodeProposal(b *fsm.Batch, data []byte) (runs []callRun, err error) {
	total := uint64(0)
	for {
		commands, n := binary.Uvarint(data)
		if n <= 0 || commands > fsm.MaxBatchCommands {
			return nil, peer.ErrBadFrame
		}
		if data = data[n:]; commands == 0 {
			break
		}
		call, n := binary.Uvarint(data)
		if n <= 0 {
			return nil, peer.ErrBadFrame
		}
		data = data[n:]
		total += commands
		runs = append(runs, callRun{commands, call})
	}
	err = b.DecodeCommands(data, asString(data))
	if err == nil && (uint64(len(b.Commands)) != total || total == 0) {
		err = peer.ErrBadFrame
	}
	return runs, err
}

// appendResults encodes the outcomes of consecutive commands of a frame. The "first" argument is the
// position in the frame at which these commands start. The encoding lists all outcome codes, and then the
// results of the commands that have no error.
func appendResults(dst []byte, first int, outs []fsm.Outcome) []byte {
	dst = binary.AppendUvarint(dst, uint64(first))
	dst = binary.AppendUvarint(dst, uint64(len(outs)))
	for i := range outs {
		dst = append(dst, byte(codeOf(outs[i].Err)))
	}
	for i := range outs {
		if outs[i].Err == nil {
			dst = fsm.AppendResult(dst, &outs[i].Result)
		}
	}
	return dst
}

// decodeResults returns outcomes whose payloads may point into data.
func decodeResults(data []byte) (first int, outs []fsm.Outcome, err error) {
	start, n := binary.Uvarint(data)
	if n <= 0 || start > fsm.MaxBatchCommands {
		return 0, nil, peer.ErrBadFrame
	}
	data = data[n:]
	count, n := binary.Uvarint(data)
	if n <= 0 || count > uint64(len(data)-n) {
		return 0, nil, peer.ErrBadFrame
	}
	codes, data := data[n:n+int(count)], data[n+int(count):]
	outs = make([]fsm.Outcome, count)
	for i, c := range codes {
		outs[i].Err = outcomeCode(c).err()
	}
	err = fsm.DecodeResults(data, asString(data), func(yield func(*fsm.Result) bool) {
		for i := range outs {
			if outs[i].Err == nil && !yield(&outs[i].Result) {
				return
			}
		}
	})
	if err != nil {
		return 0, nil, fmt.Errorf("%w: %w", peer.ErrBadFrame, err)
	}
	return int(start), outs, nil
}

// splitResults divides outcomes into frames of about [peer.ChunkBytes], because the response to
// a receive can be far larger than its request.
func splitResults(outs []fsm.Outcome, yield func(first int, part []fsm.Outcome, bytes int)) {
	first, size := 0, 0
	for i := range outs {
		size += resultBytes(&outs[i].Result)
		if size >= peer.ChunkBytes || i == len(outs)-1 {
			yield(first, outs[first:i+1], size)
			first, size = i+1, 0
		}
	}
}

// resultBytes estimates the encoded size of a command's result in a frame, a message between two nodes.
func resultBytes(r *fsm.Result) int {
	size := 64 + len(r.Payload)
	for i := range r.Deliveries {
		size += 64 + len(r.Deliveries[i].Payload)
	}
	return size
}

// asString returns b without a copy. Nothing may change b while any part of the string is in use.
func asString(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

func decodeUint64(data []byte) (uint64, error) {
	if len(data) != 8 {
		return 0, peer.ErrBadFrame
	}
	return binary.BigEndian.Uint64(data), nil
}
