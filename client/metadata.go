package client

import (
	"encoding/json"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// Metadata is what a received or inspected message carries besides its payload.
type Metadata struct {
	Attributes map[string]string `json:",omitempty"`
	// AttributesOmitted reports that Attributes is missing because the attributes exceed the 2 KiB that fit in
	// a header. Batch receives return attributes of any size. So do receives that have a key, which comes from
	// [ReceiveOptions.Key] or is generated if [Config.Repeatable] is set.
	AttributesOmitted bool `json:",omitempty"`

	Group     string `json:",omitempty"`
	Reason    string `json:",omitempty"` // why the latest attempt failed, if the consumer gave a reason
	MovedFrom Origin `json:",omitzero"`  // where the message failed before it was moved here

	Tenant    string `json:",omitempty"`
	Topic     string `json:",omitempty"` // the topic that the message was published to; empty if it was sent to the queue
	PublishID string `json:",omitempty"` // shared by the copies of a published message in all queues

	Priority int `json:",omitempty"`
}

const (
	maxAttributesHeader = 2048
	maxReasonBytes      = 256
)

func (a *response) metadata() Metadata {
	m := Metadata{
		Group: a.header.Get(headerGroup), AttributesOmitted: a.header.Get(headerOmitted) == "true",
		Tenant: a.header.Get(headerTenant), Topic: a.header.Get(headerTopic), PublishID: a.header.Get(headerPublishID),
	}
	if text := a.header.Get(headerPriority); text != "" {
		m.Priority, _ = strconv.Atoi(text)
	}
	m.Reason, _ = url.PathUnescape(a.header.Get(headerReason))
	if text := a.header.Get(headerAttributes); text != "" && json.Unmarshal([]byte(text), &m.Attributes) != nil {
		m.AttributesOmitted = true // A proxy damaged the header.
	}
	if text := a.header.Get(headerMovedFrom); text != "" {
		_ = json.Unmarshal([]byte(text), &m.MovedFrom) // The message is usable even if this header is malformed.
	}
	return m
}

// checkAttributes rejects text that JSON encoding would silently alter.
func checkAttributes(attributes map[string]string) error {
	for name, value := range attributes {
		if !utf8.ValidString(name) || !utf8.ValidString(value) {
			return fmt.Errorf("the attribute %q is not valid UTF-8", name)
		}
	}
	return nil
}

// encodeAttributes returns a JSON object in printable ASCII.
func encodeAttributes(attributes map[string]string) string {
	var text, ascii strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(attributes) // a map of strings always encodes
	for _, unit := range utf16.Encode([]rune(strings.TrimSpace(text.String()))) {
		if unit > '~' {
			fmt.Fprintf(&ascii, `\u%04x`, unit)
		} else {
			ascii.WriteByte(byte(unit))
		}
	}
	return ascii.String()
}

func attributesSize(attributes map[string]string) (size int) {
	for name, value := range attributes {
		size += len(name) + len(value)
	}
	return size
}

// truncateReason cuts a reason to the length that the server stores, so that a long error
// cannot overflow a header.
func truncateReason(reason string) string {
	reason = strings.ToValidUTF8(reason, "\uFFFD")
	return strings.ToValidUTF8(reason[:min(len(reason), maxReasonBytes)], "")
}
