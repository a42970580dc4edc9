package cluster

import (
	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/fsm"
)

// longPoll is what a follower tells the leader about a receive that waits.
type longPoll struct {
	spool, queue string
	key          fsm.Fingerprint // the receive key, or zero
}

// encode returns the poll's frame, which has the key before the names if there is one.
func (p longPoll) encode() (peer.FrameType, []byte) {
	if p.key == (fsm.Fingerprint{}) {
		return peer.FrameWait, appendNames(nil, p.spool, p.queue)
	}
	return peer.FrameKeyedWait, appendNames(p.key[:], p.spool, p.queue)
}

func decodeLongPoll(f peer.Frame) (p longPoll, err error) {
	names := f.Payload
	if f.Type == peer.FrameKeyedWait {
		names = names[copy(p.key[:], names):]
	}
	p.spool, p.queue, err = decodeNames(names)
	return p, err
}

func appendNames(dst []byte, names ...string) []byte {
	for _, s := range names {
		dst = append(append(dst, byte(len(s))), s...)
	}
	return dst
}

// decodeNames decodes a spool name and a queue name. It rejects invalid names and trailing
// bytes.
func decodeNames(data []byte) (spool, queue string, err error) {
	var names [2]string
	for i := range names {
		if len(data) == 0 || len(data) < 1+int(data[0]) {
			return "", "", peer.ErrBadFrame
		}
		names[i], data = string(data[1:1+int(data[0])]), data[1+int(data[0]):]
		if !fsm.ValidName(names[i]) {
			return "", "", peer.ErrBadFrame
		}
	}
	if len(data) > 0 {
		return "", "", peer.ErrBadFrame
	}
	return names[0], names[1], nil
}
