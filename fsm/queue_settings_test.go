package fsm

import (
	"reflect"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/internal/decode"
)

// TestSettingTable checks that each field of Settings has a row in settingTable, and that patches, the
// encodings and the hash cover each row.
func TestSettingTable(t *testing.T) {
	fields := reflect.TypeFor[Settings]()
	if fields.NumField() != len(settingTable) {
		t.Fatalf("Settings has %d fields, but the table has %d rows", fields.NumField(), len(settingTable))
	}
	hashes := map[digest]bool{digest(77).settings(&Settings{}): true}
	for i, row := range settingTable {
		var s, decoded Settings
		field := fields.Field(i)
		if row.Field != 1<<i || !strings.EqualFold(row.Name, field.Name) || row.Pointer(&s) != reflect.ValueOf(&s).Elem().Field(i).Addr().Interface() {
			t.Fatalf("row %d, %s, must have bit %[1]d and refer to the field %[3]s", i, row.Name, field.Name)
		}
		if row.Since > 0 && !strings.Contains(field.Tag.Get("json"), ",omit") {
			t.Errorf("%s must be omitted from JSON if it is zero", row.Name)
		}
		switch v := row.Pointer(&s).(type) {
		case *uint32:
			for _, *v = range []uint32{row.Min - 1, row.Max + 1, row.Min, row.Max} {
				if valid := (Patch{row.Field, s}).Valid(); valid != (*v == row.Min || *v == row.Max) {
					t.Errorf("%s of %d: valid is %v", row.Name, *v, valid)
				}
			}
		case *bool:
			*v = true
		case *string:
			*v = "dead"
		case *RateLimit:
			*v = RateLimit{1, 2}
		case *Coalescing:
			*v = Debounce
		case *Backoff:
			*v = Backoff{1, 2}
		default:
			t.Fatalf("%s has a new type: add it to each type switch on a setting's value", row.Name)
		}
		patch := Patch{row.Field, s}
		d := decoder{Reader: decode.From(appendPatch(nil, patch))}
		if d.patch() != patch || d.End() != nil || patch.AppliedTo(Settings{}) != s || FullPatch(s).Set != baseFields|row.Field {
			t.Errorf("%s does not survive a patch", row.Name)
		}
		if rest, err := DecodeSettings(AppendSettings(nil, s, row.Since), &decoded, row.Since); decoded != s || len(rest) > 0 || err != nil {
			t.Errorf("%s does not survive the encoding of its version", row.Name)
		}
		hash := digest(77).settings(&s)
		if hashes[hash] {
			t.Errorf("digest.settings must cover %s, and tell it from other settings", row.Name)
		}
		hashes[hash] = true
	}
}
