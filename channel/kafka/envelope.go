package kafka

import (
	"encoding/json"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
)

// envelope holds a whole record in one body. It is for consumers that need the record's key or
// headers, or that must distinguish a missing value from an empty one.
type envelope struct {
	Topic       string   `json:"topic"`
	Partition   int32    `json:"partition"`
	Offset      int64    `json:"offset"`
	TimestampMs int64    `json:"timestampMs"` // set by the producer, and not always a valid date
	Key         *string  `json:"key,omitempty"`
	KeyBase64   []byte   `json:"keyBase64,omitempty"`
	Headers     []header `json:"headers,omitempty"`
	Value       *string  `json:"value,omitempty"`
	ValueBase64 []byte   `json:"valueBase64,omitempty"`
}

type header struct {
	Name        string  `json:"name"`
	Value       *string `json:"value,omitempty"`
	ValueBase64 []byte  `json:"valueBase64,omitempty"`
}

func envelop(r *kgo.Record) []byte {
	e := envelope{Topic: r.Topic, Partition: r.Partition, Offset: r.Offset, TimestampMs: r.Timestamp.UnixMilli()}
	e.Key, e.KeyBase64 = textOrBytes(r.Key)
	e.Value, e.ValueBase64 = textOrBytes(r.Value)
	for _, h := range r.Headers {
		value, bytes := textOrBytes(h.Value)
		e.Headers = append(e.Headers, header{h.Key, value, bytes})
	}
	whole, _ := json.Marshal(e) // an envelope has no field that can fail to marshal
	return whole
}

// textOrBytes returns b as text if it is valid UTF-8, and otherwise as bytes. Both results are
// nil if b is nil.
func textOrBytes(b []byte) (*string, []byte) {
	if b == nil || !utf8.Valid(b) {
		return nil, b
	}
	text := string(b)
	return &text, nil
}
