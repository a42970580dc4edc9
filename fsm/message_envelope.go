package fsm

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"
)

// Limits of an [Envelope].
const (
	MaxGroupBytes         = 128
	MaxAttributes         = 32
	MaxAttributeNameChars = 256
)

// Envelope holds a message's tenant and group, its attributes and its protocol data. The zero value is an
// empty envelope.
//
// An envelope is stored in front of its message's payload. It is therefore checksummed, written to disk
// and moved between queues together with the payload. [Envelope.Len] counts toward the size of the
// message.
type Envelope struct {
	// binary is the encoded envelope. It consists of these parts, in order:
	//
	//   - The total length of the remaining parts.
	//   - The label, which names the tenant and the group; see [labelOf].
	//   - The number of attributes.
	//   - The name and value of each attribute, sorted by name.
	//   - Opaque protocol data, which takes up any remaining bytes.
	binary string
}

// tenantMark sets off a tenant's name in a label. It is unambiguous, because no name can contain a space.
const tenantMark = " "

// labelOf returns "group", " tenant" or " tenant group", depending on which of the names are not empty.
func labelOf(tenant, group string) string {
	switch {
	case tenant == "":
		return group
	case group == "":
		return tenantMark + tenant
	}
	return tenantMark + tenant + tenantMark + group
}

// emptyBody is the encoding of an envelope that has no label, attributes or protocol data, without the
// leading total length. Its two bytes are the length of the label and the number of attributes.
const emptyBody = "\x00\x00"

// ValidGroup reports whether s can name a group: 1 to 128 printable ASCII characters
// without spaces.
func ValidGroup(s string) bool {
	for i := range len(s) {
		if s[i] <= ' ' || s[i] > '~' {
			return false
		}
	}
	return s != "" && len(s) <= MaxGroupBytes
}

// ValidTenant reports whether s can name a tenant. The rule is the same as for [ValidGroup].
func ValidTenant(s string) bool { return ValidGroup(s) }

// NewEnvelope returns the envelope for a group ("" for none) and attributes. Equal
// arguments give equal envelopes. The error says which limit was exceeded.
func NewEnvelope(group string, attributes map[string]string) (Envelope, error) {
	switch {
	case group == "" && len(attributes) == 0:
		return Envelope{}, nil
	case group != "" && !ValidGroup(group):
		return Envelope{}, fmt.Errorf("a group must be 1 to %d printable ASCII characters without spaces", MaxGroupBytes)
	case len(attributes) > MaxAttributes:
		return Envelope{}, fmt.Errorf("a message can have at most %d attributes", MaxAttributes)
	}
	b := binary.AppendUvarint(appendString(nil, group), uint64(len(attributes)))
	for _, name := range slices.Sorted(maps.Keys(attributes)) {
		switch {
		case name == "" || utf8.RuneCountInString(name) > MaxAttributeNameChars:
			return Envelope{}, fmt.Errorf("an attribute name must have 1 to %d characters", MaxAttributeNameChars)
		case !utf8.ValidString(name) || !utf8.ValidString(attributes[name]):
			return Envelope{}, errors.New("attributes must be valid UTF-8")
		}
		b = appendString(appendString(b, name), attributes[name])
	}
	return Envelope{string(appendString(nil, string(b)))}, nil
}

// Len returns the number of bytes that the envelope adds to a message.
func (e Envelope) Len() int { return len(e.binary) }

// Fingerprint returns a hash that is equal for equal envelopes.
func (e Envelope) Fingerprint() Fingerprint { return FingerprintOf(e.binary) }

// Group returns the name of the message's group, or "" if it has none. Two tenants can use the same name, so
// compare groups by [Envelope.GroupKey].
func (e Envelope) Group() string {
	_, group := e.names()
	return group
}

// Tenant returns the name of the message's tenant, or "" if it has none.
func (e Envelope) Tenant() string {
	tenant, _ := e.names()
	return tenant
}

// GroupKey returns a text that identifies a tenant's group, or "" if the group is empty. The tenant may be empty.
func GroupKey(tenant, group string) string {
	if group == "" {
		return ""
	}
	return labelOf(tenant, group)
}

// GroupKey returns the [GroupKey] of the message's tenant and group, without allocating.
func (e Envelope) GroupKey() string {
	if e.Group() == "" {
		return ""
	}
	return e.label()
}

func (e Envelope) names() (tenant, group string) {
	label, hasTenant := strings.CutPrefix(e.label(), tenantMark)
	if !hasTenant {
		return "", label
	}
	tenant, group, _ = strings.Cut(label, tenantMark)
	return tenant, group
}

// validTenantLabel reports whether the names in a label with a tenant are valid.
func (e Envelope) validTenantLabel() bool {
	label, hasTenant := strings.CutPrefix(e.label(), tenantMark)
	if !hasTenant || label == "" {
		return true
	}
	tenant, group, hasGroup := strings.Cut(label, tenantMark)
	return ValidTenant(tenant) && (!hasGroup || ValidGroup(group))
}

func (e Envelope) label() string {
	if e.binary == "" {
		return ""
	}
	body, _ := cutString(e.binary)
	label, _ := cutString(body)
	return label
}

// WithTenant returns a copy of e with the given tenant. If name is empty, it returns e unchanged. It
// returns an error if the name is invalid.
func (e Envelope) WithTenant(name string) (Envelope, error) {
	switch {
	case name == "":
		return e, nil
	case !ValidTenant(name):
		return Envelope{}, fmt.Errorf("a tenant must be 1 to %d printable ASCII characters without spaces", MaxGroupBytes)
	}
	body, _ := cutString(e.binary)
	_, rest := cutString(cmp.Or(body, emptyBody))
	return Envelope{string(appendString(nil, string(appendString(nil, labelOf(name, e.Group())))+rest))}, nil
}

// Attributes returns the message's attributes in a new map, or nil if it has none.
func (e Envelope) Attributes() map[string]string {
	body, _ := cutString(e.binary)
	_, rest := cutString(body)
	if rest == "" || rest[0] == 0 {
		return nil
	}
	count, rest := int(rest[0]), rest[1:]
	attributes := make(map[string]string, count)
	for range count {
		name, after := cutString(rest)
		attributes[name], rest = cutString(after)
	}
	return attributes
}

// ProtocolData returns what [Envelope.WithProtocolData] added, or "".
func (e Envelope) ProtocolData() string {
	body, _ := cutString(e.binary)
	_, rest := cutString(body)
	if rest == "" {
		return ""
	}
	count, rest := int(rest[0]), rest[1:]
	for range 2 * count {
		_, rest = cutString(rest)
	}
	return rest
}

// ProtocolFields yields the tag and value of each field in the protocol data. Protocol adapters, such as
// the SQS API, write each field as a tag byte followed by a length-prefixed value. The iteration stops at
// the first incomplete field.
func (e Envelope) ProtocolFields() iter.Seq2[byte, string] {
	return func(yield func(byte, string) bool) {
		for data := e.ProtocolData(); data != ""; {
			value, rest := cutString(data[1:])
			if len(rest) == len(data)-1 || !yield(data[0], value) {
				return
			}
			data = rest
		}
	}
}

// WithProtocolData returns a copy of e whose protocol data is replaced by data. Protocol data is opaque
// bytes that a protocol adapter stores with the message.
func (e Envelope) WithProtocolData(data string) Envelope {
	body, _ := cutString(e.binary)
	body = cmp.Or(body[:len(body)-len(e.ProtocolData())], emptyBody) + data
	if body == emptyBody {
		return Envelope{}
	}
	return Envelope{string(appendString(nil, body))}
}

// MarshalText encodes the envelope for another node. The text is opaque.
func (e Envelope) MarshalText() ([]byte, error) {
	return tokenEncoding.AppendEncode(nil, []byte(e.binary)), nil
}

// UnmarshalText decodes what [Envelope.MarshalText] wrote.
func (e *Envelope) UnmarshalText(text []byte) error {
	b, err := tokenEncoding.AppendDecode(nil, text)
	decoded := Envelope{string(b)}
	if err != nil || !decoded.wellFormed() {
		return ErrMalformed
	}
	*e = decoded
	return nil
}

// wellFormed reports whether the envelope's length prefix matches its size. If it does not, the envelope
// could not be separated from a payload that is stored after it.
func (e Envelope) wellFormed() bool {
	body, rest := cutString(e.binary)
	return rest == "" && (body != "" || e.binary == "")
}

// cutString splits a length-prefixed string off the front of s without copying it. If s does not start
// with such a string, cutString returns "" and all of s.
func cutString(s string) (value, rest string) {
	length, n := binary.Uvarint([]byte(s[:min(len(s), binary.MaxVarintLen32)]))
	if n <= 0 || length > uint64(len(s)-n) {
		return "", s
	}
	end := n + int(length)
	return s[n:end], s[end:]
}
