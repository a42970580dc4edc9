package channel

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/spoolraft/spoolraft/fsm"
)

// An owner is a 16-byte value that identifies the delivery which claimed a deduplication key. Every key
// store saves the owner with the key, and returns it if another delivery tries to claim that key.
//
// The response to a repeated HTTP delivery depends on the first delivery's body digest and final status. A
// final status is one that a step lists in final_statuses, and it ends the workflow. Digest and status are
// encoded in the owner, so that the stores need no extra field. The layout of an owner is:
//
//	bytes 0-5    random; with markFinal, the first two hold the final status
//	bytes 6-9    markBody or markFinal, which distinguishes this layout from an entirely random owner
//	bytes 10-15  the digest of the body, or zero if bodies are not compared
//
// The layout is stored, so it must not change.
const (
	markBody  = "\xb0\xd1\x5e\x01"
	markFinal = "\xb0\xd1\x5e\x02"
)

type bodyDigest [6]byte

// withBody returns a copy of the owner o with the digest of the delivery's body encoded in it, so that a
// repeated delivery can be compared with the first.
func withBody(o fsm.Owner, body []byte) fsm.Owner {
	sum := sha256.Sum256(body)
	copy(o[6:10], markBody)
	copy(o[10:], sum[:])
	return o
}

// digestIn returns the body digest that is encoded in o, or zero if o has none.
func digestIn(o fsm.Owner) bodyDigest {
	if mark := string(o[6:10]); mark != markBody && mark != markFinal {
		return bodyDigest{}
	}
	return bodyDigest(o[10:])
}

// withFinalStatus returns a copy of o with the HTTP status that ended the delivery's workflow encoded in
// it. The response to a repeated delivery depends on that status. The copy keeps o's body digest.
func withFinalStatus(o fsm.Owner, status int) fsm.Owner {
	digest := digestIn(o)
	binary.BigEndian.PutUint16(o[:], uint16(status))
	copy(o[6:10], markFinal)
	copy(o[10:], digest[:])
	return o
}

// finalStatusIn returns the 4xx HTTP status that ended a delivery's workflow, or 0 if there is none.
// [withFinalStatus] encodes that status in o, the owner value that is stored with the delivery's
// deduplication key.
func finalStatusIn(o fsm.Owner) int {
	status := int(binary.BigEndian.Uint16(o[:]))
	if string(o[6:10]) != markFinal || status/100 != 4 {
		return 0
	}
	return status
}

// refusalOf is like [Channel.refusal], but also examines d.Holder, the owner value of the delivery that
// already claimed the key. If that delivery had a different body, the error reports a reused key. If that
// delivery ended with a final 4xx status, the error repeats the status. Neither check applies if c.recurs
// is set, which means that retries use the same owner, as they do for a Kafka record.
func (ch *Channel) refusalOf(c Claim, d Decision) error {
	refusal := ch.refusal(d)
	if refusal == nil || c.recurs {
		return refusal
	}
	if own, other := digestIn(c.Owner), digestIn(d.Holder); own != other && own != (bodyDigest{}) && other != (bodyDigest{}) {
		return keyReused()
	}
	if status := finalStatusIn(d.Holder); status != 0 {
		return rejectedBefore(status)
	}
	return refusal
}

// completed prepares c, a delivery's claim on its deduplication key, for recording the key as done after
// the workflow has completed. If the workflow ended with a 4xx status that is configured as final, the
// returned claim stores that status, so that a repeated delivery gets the same status. Otherwise the
// repeat would get the ordinary response to a duplicate, which the client would mistake for a success.
func (l *load) completed(c Claim) Claim {
	if l.final && l.response.Status >= 400 {
		c.SettledAs = withFinalStatus(c.Owner, l.response.Status)
	}
	return c
}
