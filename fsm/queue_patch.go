package fsm

import (
	"encoding/binary"

	"github.com/spoolraft/spoolraft/internal/decode"
)

// Patch changes the settings named in Set, and leaves all other settings unchanged.
type Patch struct {
	Set Field
	To  Settings
}

// FullPatch returns the patch that gives a new queue the settings s. It leaves out each setting that was
// introduced after log version [BaseVersion] and is zero in s, so that the patch needs no later version than its values do.
func FullPatch(s Settings) Patch {
	p := Patch{Set: baseFields, To: s}
	for _, setting := range settingTable {
		if !setting.IsZero(&s) {
			p.Set |= setting.Field
		}
	}
	return p
}

// Valid reports whether every setting that the patch carries is within its bounds.
func (p Patch) Valid() bool { return p.Set == 0 || p.validValues() }

// validValues checks the values in a patch that is not empty. It is separate from [Patch.Valid] because it
// copies the patch to the heap, and most commands have an empty patch.
func (p Patch) validValues() bool {
	for setting := range p.Set.Settings() {
		valid := true
		switch v := setting.Value(&p.To).(type) {
		case uint32:
			valid = setting.Allows(v)
		case string:
			valid = v == "" || ValidName(v)
		case RateLimit:
			valid = v.valid()
		case Coalescing:
			valid = v.valid()
		case Backoff:
			valid = v.valid()
		}
		if !valid {
			return false
		}
	}
	return p.Set&^knownFields == 0
}

// needs returns the lowest version that accepts every setting of the patch.
func (p Patch) needs() (v Version) {
	for setting := range p.Set.Settings() {
		v = max(v, setting.Since)
		if setting.firstMax > 0 && setting.Value(&p.To).(uint32) > setting.firstMax {
			v = max(v, WideSettings)
		}
		if setting.IsZero(&p.To) {
			v = max(v, setting.zeroSince)
		}
	}
	return v
}

// AppliedTo returns the settings with the patch's values.
func (p Patch) AppliedTo(s Settings) Settings {
	if p.Set&FieldDeadLetterQueue != 0 && p.To.DeadLetterQueue == "" {
		s.DeadLetterExpired = false
	}
	for setting := range p.Set.Settings() {
		setting.copy(&s, &p.To)
	}
	return s
}

// patched returns a queue's settings after a patch.
func (m *Machine) patched(s Settings, p Patch) Settings {
	next := p.AppliedTo(s)
	gainsDeadLetterQueue := s.DeadLetterQueue == "" && next.DeadLetterQueue != ""
	unmentioned := p.Set&FieldDeadLetterExpired == 0
	if gainsDeadLetterQueue && unmentioned && m.rules >= ExpiredDeadLetters {
		next.DeadLetterExpired = true
	}
	return next
}

func appendPatch(dst []byte, p Patch) []byte {
	return p.To.append(binary.AppendUvarint(dst, uint64(p.Set)), p.Set)
}

func (d *decoder) patch() Patch {
	set := d.Uvarint()
	if set > uint64(knownFields) {
		d.later("a queue setting")
	}
	p := Patch{Set: Field(set)}
	d.settings(&p.To, p.Set)
	return p
}

// AppendSettings appends the values of the settings that log version v introduced, as the log encodes
// them. Version 0 selects the settings of [BaseVersion].
func AppendSettings(dst []byte, s Settings, v Version) []byte { return s.append(dst, introducedBy(v)) }

// DecodeSettings decodes the output of [AppendSettings] into s, and returns the rest of data. The error is
// [ErrMalformed].
func DecodeSettings(data []byte, s *Settings, v Version) (rest []byte, err error) {
	d := decoder{Reader: decode.From(data)}
	d.settings(s, introducedBy(v))
	return d.Rest, d.Err
}

func (s *Settings) append(dst []byte, set Field) []byte {
	for setting := range set.Settings() {
		switch v := setting.Pointer(s).(type) {
		case *uint32:
			dst = binary.AppendUvarint(dst, uint64(*v))
		case *bool:
			dst = appendBool(dst, *v)
		case *Coalescing:
			dst = append(dst, byte(*v))
		case *string:
			dst = appendString(dst, *v)
		case *RateLimit:
			dst = binary.AppendUvarint(binary.AppendUvarint(dst, v.IntervalMicros), v.Burst)
		case *Backoff:
			dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(v.InitialSeconds)), uint64(v.MaxSeconds))
		}
	}
	return dst
}

func (d *decoder) settings(s *Settings, set Field) {
	for setting := range set.Settings() {
		switch v := setting.Pointer(s).(type) {
		case *uint32:
			*v = d.Uint32()
		case *bool:
			*v = d.Bool()
		case *Coalescing:
			*v = Coalescing(d.Byte())
		case *string:
			*v = d.name("")
		case *RateLimit:
			*v = RateLimit{IntervalMicros: d.Uvarint(), Burst: d.Uvarint()}
		case *Backoff:
			*v = Backoff{InitialSeconds: d.Uint32(), MaxSeconds: d.Uint32()}
		}
	}
}
