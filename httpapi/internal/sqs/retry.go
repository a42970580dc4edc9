package sqs

import (
	"crypto/sha256"
	"encoding/binary"
	"net/http"
	"strconv"
	"strings"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/wire"
)

// retryDomain is the first field of the hash input for a retry key, the deduplication key that all
// attempts of one SDK send share. It keeps retry keys from colliding with the deduplication keys of the
// /v1 API. That API hashes a client's string, which may not contain zero bytes. The input for a retry key
// always begins with zero bytes, because appendField writes this field's length as four big-endian bytes.
const retryDomain = "sqs retry"

// invocationOf returns the id that an SDK gives to all attempts of a call, and the number of
// this attempt. The number is 0 if either is missing or unusable.
func invocationOf(h http.Header) (id string, attempt uint8) {
	ids, requests := h[wire.HeaderInvocation], h[wire.HeaderAttempt]
	if len(ids) != 1 || len(requests) != 1 || !validUUID(ids[0]) {
		return "", 0
	}
	for field := range strings.SplitSeq(requests[0], ";") {
		if text, ok := strings.CutPrefix(strings.TrimSpace(field), "attempt="); ok {
			n, err := strconv.ParseUint(text, 10, 8)
			if err != nil || n < 1 || n > fsm.MaxAttempt || attempt != 0 {
				return "", 0
			}
			attempt = uint8(n)
		}
	}
	return ids[0], attempt
}

// markAttempt sets a retry key and an attempt number in each command, so that the state machine can
// recognize an SDK's retry of a send to a standard queue or topic. It reports whether it set them.
//
// The retry key is derived from the SDK's invocation id. Two different calls can have the same id, for
// example in clients that were cloned from one virtual machine image. Neither call may be dropped as a
// duplicate, so the retry key also covers the API key and the whole request. In addition, an SDK uses each
// attempt number only once per call. If a number repeats under one retry key, the state machine therefore
// assumes a second call and stores its message.
func (c *Call) markAttempt(items []item, commands []fsm.Command) bool {
	id, attempt := invocationOf(c.HTTP.Header)
	if attempt == 0 || !c.adapter.RetryDedup {
		return false
	}
	content := contentHash(items)
	prefix := appendField(make([]byte, 0, 256), retryDomain)
	prefix = appendField(appendField(appendField(prefix, string(c.Caller.Digest[:])), id), string(content[:]))
	for i := 0; c.Topic != "" && i < len(items); i++ {
		prefix = appendField(appendField(prefix, items[i].Subject.Value), items[i].MessageStructure)
	}
	for i := range items {
		sum := sha256.Sum256(appendField(prefix, items[i].ID))
		commands[i].Keyed, commands[i].Key, commands[i].Attempt = true, fsm.Fingerprint(sum[:]), attempt
	}
	return true
}

// contentHash hashes every message parameter of an SQS request. Each field is prefixed with its length, so
// that different requests never produce the same hash input.
func contentHash(items []item) [sha256.Size]byte {
	b := make([]byte, 0, 1024)
	for i := range items {
		e := items[i].Entry
		b = appendField(appendField(b, e.ID), e.MessageBody)
		b = binary.AppendVarint(strconv.AppendBool(b, e.DelaySeconds.Set), int64(e.DelaySeconds.Value))
		for _, id := range [...]wire.Optional[string]{e.MessageGroupID, e.MessageDeduplicationID} {
			b = appendField(strconv.AppendBool(b, id.Set), id.Value)
		}
		for _, attributes := range [...][]wire.Attribute{e.MessageAttributes, e.MessageSystemAttributes} {
			b = binary.AppendUvarint(b, uint64(len(attributes)))
			for _, a := range attributes {
				b = appendField(appendField(appendField(appendField(b, a.Name), a.DataType), a.StringValue), a.BinaryValue)
			}
		}
	}
	return sha256.Sum256(b)
}
