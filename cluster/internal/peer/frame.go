package peer

import (
	"encoding/binary"
	"errors"
	"io"

	"github.com/spoolraft/spoolraft/fsm"
)

// FrameType says what a frame's payload is. A node closes a link on which it receives an unknown type, so
// check [Link.Supports] before sending a new type.
type FrameType uint8

// These are the frame types. The dialer sends requests, and the acceptor responds.
const (
	FramePropose       FrameType = 1 // forwarded commands; the response is one or more FrameResults
	FrameResults       FrameType = 2
	FrameRead          FrameType = 3 // a query; the response is FrameQueryResult
	FrameQueryResult   FrameType = 4
	FrameWait          FrameType = 5 // a long poll; the response is one FrameWoken
	FrameWoken         FrameType = 6
	FrameForget        FrameType = 7 // cancels a long poll; there is no response
	FrameConfirm       FrameType = 8 // a leadership check; the response is FrameTerm
	FrameTerm          FrameType = 9
	FramePing          FrameType = 10 // the sender's status; the response is FramePong
	FramePong          FrameType = 11
	FrameJoin          FrameType = 12 // a request to join; the response is FrameJoinResponse
	FrameJoinResponse  FrameType = 13
	FrameAdmin         FrameType = 14 // an operator's request; the response is FrameAdminResponse
	FrameAdminResponse FrameType = 15
	FrameTracedPropose FrameType = 16 // FramePropose with trace contexts
	FrameFetch         FrameType = 17 // a request for payloads; the response is FramePayloads
	FramePayloads      FrameType = 18
	FrameCanvass       FrameType = 19 // asks whether a voter has lost the leader; the response is FramePosition
	FramePosition      FrameType = 20
	FrameKeyedWait     FrameType = 21 // FrameWait with a receive key

	// LastFrameType is the highest type that this version knows.
	LastFrameType = FrameKeyedWait
)

// ChunkBytes is the approximate size of the parts of a long response.
const ChunkBytes = 1 << 20

const (
	frameHeadBytes = 4 + 1 + 8
	maxFrameBytes  = fsm.MaxPayloadBytes + 4<<20 // large enough for a forwarded batch with the largest payload
)

// ErrBadFrame says that a frame or its payload cannot be decoded.
var ErrBadFrame = errors.New("a peer sent a malformed frame")

// Frame is one request or response on a link.
type Frame struct {
	Type    FrameType
	ID      uint64 // the id of the request
	Payload []byte
}

// Append appends the encoded frame to dst.
func (f Frame) Append(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint32(dst, uint32(frameHeadBytes-4+len(f.Payload)))
	dst = append(dst, byte(f.Type))
	dst = binary.BigEndian.AppendUint64(dst, f.ID)
	return append(dst, f.Payload...)
}

// ReadFrame reads one frame. If the frame carries forwarded commands, its payload comes from [Buffer], so
// the caller may pass it to [Recycle].
func ReadFrame(r io.Reader) (f Frame, err error) {
	var head [frameHeadBytes]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return f, err
	}
	n := int64(binary.BigEndian.Uint32(head[:])) - (frameHeadBytes - 4)
	f.Type, f.ID = FrameType(head[4]), binary.BigEndian.Uint64(head[5:])
	if n < 0 || n > maxFrameBytes || f.Type < FramePropose || f.Type > LastFrameType {
		return f, ErrBadFrame
	}
	if f.Type == FramePropose || f.Type == FrameTracedPropose {
		f.Payload = Buffer(int(min(n, maxBufferBytes)))
	}
	f.Payload, err = readBytes(r, f.Payload, int(n))
	return f, err
}

// readBytes reads n bytes into buf, which must be empty, and allocates a larger buffer if necessary. After
// the first allocation, the buffer grows only as data arrives, so that a frame with a false length cannot
// use much memory.
func readBytes(r io.Reader, buf []byte, n int) ([]byte, error) {
	for len(buf) < n {
		have := len(buf)
		if have == cap(buf) {
			buf = append(make([]byte, 0, min(n, max(maxBufferBytes, 4*have))), buf...)
		}
		buf = buf[:min(n, cap(buf))]
		if _, err := io.ReadFull(r, buf[have:]); err != nil {
			return nil, err
		}
	}
	return buf, nil
}
