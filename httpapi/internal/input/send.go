package input

import (
	"encoding/hex"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/jsonscan"
)

// MaxKeyBytes is the length limit of a deduplication key or a receive key.
const MaxKeyBytes = 256

// Send is a message to store, with its options. The parsers of a single send's headers, of a JSON batch
// item and of a binary batch item all fill in a Send, so that they accept the same values.
type Send struct {
	Payload      string
	DelaySeconds uint32
	DeliverAtMs  int64 // 0 if the message has no delivery time
	Priority     uint8
	Keyed        bool
	Key          fsm.Fingerprint // the deduplication key, if Keyed
	Trace        fsm.TraceContext
	Envelope     fsm.Envelope // the attributes, the group and the tenant
}

// Fill copies the message and its options into a command.
func (s *Send) Fill(c *fsm.Command) {
	c.Payload, c.DelaySeconds, c.Keyed, c.Key, c.Trace, c.Envelope = s.Payload, s.DelaySeconds, s.Keyed, s.Key, s.Trace, s.Envelope
	c.DeliverAtMs, c.Priority = s.DeliverAtMs, s.Priority
}

// PriorityError is the error for a priority that is not a number in range.
func PriorityError(what string) error {
	return Errorf("%v. A higher priority is delivered first, and the default is 0", RangeError(what, 0, fsm.MaxPriority))
}

// Priority parses a priority from its digits.
func Priority(what, digits string, to *uint8) error {
	var priority uint32
	if Number(what, digits, 0, fsm.MaxPriority, &priority) != nil {
		return PriorityError(what)
	}
	*to = uint8(priority)
	return nil
}

// SetDedupString sets the deduplication key from its text.
func (s *Send) SetDedupString(what, text string) error {
	if text = Trim(text); !ValidKey(text) {
		return Errorf("The %s must be 1 to %d printable ASCII characters", what, MaxKeyBytes)
	}
	s.Keyed, s.Key = true, fsm.FingerprintOf(text)
	return nil
}

// SetDedupHash sets the deduplication key from its fingerprint in hexadecimal.
func (s *Send) SetDedupHash(what, digits string) error {
	if len(digits) == hex.EncodedLen(len(s.Key)) {
		if _, err := hex.Decode(s.Key[:], []byte(digits)); err == nil {
			s.Keyed = true
			return nil
		}
	}
	return Errorf("The %s must be 32 hexadecimal digits", what)
}

// SetEnvelope sets the group and the attributes. The group must be valid or empty. The "what" argument is
// the name by which error messages refer to the attributes.
func (s *Send) SetEnvelope(what, group string, attributes map[string]string) (err error) {
	if s.Envelope, err = fsm.NewEnvelope(group, attributes); err != nil {
		return Errorf("The %s is invalid: %v", what, err)
	}
	return nil
}

// SetTenant adds a tenant to s.Envelope, which holds the message's group and its attributes. The
// caller must have called SetEnvelope.
func (s *Send) SetTenant(what, tenant string) (err error) {
	if err := CheckTenant(what, tenant); err != nil {
		return err
	}
	if s.Envelope, err = s.Envelope.WithTenant(tenant); err != nil {
		return Errorf("The %s is invalid: %v", what, err)
	}
	return nil
}

// ValidKey reports whether s can be a deduplication key or a receive key.
func ValidKey(s string) bool {
	for i := range len(s) {
		if s[i] < ' ' || s[i] > '~' {
			return false
		}
	}
	return s != "" && len(s) <= MaxKeyBytes
}

// CheckGroup returns an error if group is not a valid group name.
func CheckGroup(what, group string) error {
	if !fsm.ValidGroup(group) {
		return Errorf("The %s must be 1 to %d printable ASCII characters without spaces", what, fsm.MaxGroupBytes)
	}
	return nil
}

// CheckTenant returns an error if tenant is not a valid name. Tenants have the syntax of groups.
func CheckTenant(what, tenant string) error { return CheckGroup(what, tenant) }

// Attributes parses a JSON value as attributes. The value must be valid JSON.
func Attributes(what, value string) (map[string]string, error) {
	if jsonscan.Kind(value) != '{' {
		return nil, AttributesError(what)
	}
	attributes := make(map[string]string)
	for quotedName, quotedValue := range jsonscan.Members(value) {
		name, nameOK := jsonscan.Text(quotedName)
		value, valueOK := jsonscan.Text(quotedValue)
		if !nameOK || !valueOK {
			return nil, AttributesError(what)
		}
		if err := AddAttribute(what, attributes, name, value); err != nil {
			return nil, err
		}
	}
	return attributes, nil
}

// AttributesError is the error for attributes that are not a JSON object of strings.
func AttributesError(what string) error {
	return Errorf("The %s must be a JSON object whose values are strings of valid Unicode", what)
}

// AddAttribute adds one attribute to the map. It checks the limit on the number of attributes at every
// call, so that a large body cannot make the map grow beyond that limit.
func AddAttribute(what string, attributes map[string]string, name, value string) error {
	if _, repeated := attributes[name]; repeated {
		return Errorf("The %s has the same attribute name more than once", what)
	}
	if len(attributes) == fsm.MaxAttributes {
		return Errorf("The %s has more than %d attributes", what, fsm.MaxAttributes)
	}
	attributes[name] = value
	return nil
}
