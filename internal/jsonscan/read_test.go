package jsonscan

import (
	"encoding/json"
	"flag"
	"log"
	"reflect"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// TestMain seeds the property tests, so that every run tries the same cases. -rapid.seed=0 draws new ones.
func TestMain(m *testing.M) {
	if err := flag.Set("rapid.seed", "1"); err != nil {
		log.Fatal(err)
	}
	m.Run()
}

// quoted generates JSON strings with every kind of escape and of invalid Unicode.
var quoted = rapid.Custom(func(t *rapid.T) string {
	pieces := []string{"a", "ü", "😀", ",", "}", "]", " ", `\"`, `\\`, `\/`, `\n`, `\u0000`, `\u0061`, `\ud83d`, `\ude00`, "\xff", "\xe2\x82"}
	return `"` + strings.Join(rapid.SliceOfN(rapid.SampledFrom(pieces), 0, 4).Draw(t, "pieces"), "") + `"`
})

func drawJSON(t *rapid.T, depth int) string {
	space := func() string { return rapid.SampledFrom([]string{"", "", " ", "\r\n\t"}).Draw(t, "space") }
	kind := rapid.IntRange(0, min(3, 1+2*depth)).Draw(t, "kind")
	switch kind {
	case 0:
		return quoted.Draw(t, "string")
	case 1:
		return rapid.SampledFrom([]string{"0", "-1.5e3", "true", "false", "null"}).Draw(t, "word")
	}
	parts := make([]string, rapid.IntRange(0, 4).Draw(t, "parts"))
	for i := range parts {
		parts[i] = space() + drawJSON(t, depth-1) + space()
		if kind == 3 {
			parts[i] = space() + quoted.Draw(t, "name") + space() + ":" + parts[i]
		}
	}
	if kind == 3 {
		return "{" + strings.Join(parts, ",") + space() + "}"
	}
	return "[" + strings.Join(parts, ",") + space() + "]"
}

// decoded builds the value that encoding/json gives for a text.
func decoded(text string) (value any) {
	switch Kind(text) {
	case '{':
		object := map[string]any{}
		for name, member := range Members(text) {
			object[Repaired(name)] = decoded(member)
		}
		return object
	case '[':
		array := []any{}
		for element := range Elements(text) {
			array = append(array, decoded(element))
		}
		return array
	case '"':
		return Repaired(text)
	}
	_ = json.Unmarshal([]byte(text), &value)
	return value
}

func TestValuesAreThoseOfTheStandardDecoder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := drawJSON(t, 3)
		var want any
		if err := json.Unmarshal([]byte(text), &want); err != nil || !Valid(text) {
			t.Fatalf("%q is not valid: %v", text, err)
		}
		if got := decoded(text); !reflect.DeepEqual(got, want) {
			t.Fatalf("%q: got %#v, want %#v", text, got, want)
		}
	})
}

func TestTextIsExactOrRefused(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		value := quoted.Draw(t, "value")
		repaired := Repaired(value)
		text, ok := Text(value)
		if isExact := !strings.Contains(repaired, "\ufffd"); ok != isExact {
			t.Fatalf("%q: got %q and %v", value, text, ok)
		}
		written := string(AppendText(nil, repaired))
		if back, _ := Text(written); back != repaired || len(written) != TextLen(repaired) {
			t.Fatalf("%q is written as %q, and measured as %d bytes", repaired, written, TextLen(repaired))
		}
	})
}
