package history

import (
	"maps"
	"testing"
)

func TestPayloadsArePaddedOnlyOnTheWire(t *testing.T) {
	for payload, bytes := range map[string]int{"": 0, "a": 1, "a~3": 6, "a~0": 3, "a~b": 3, "a~4000": 4006, "a~5000": 5006} {
		wire := Wire(payload)
		if len(wire) != bytes || Unwire(wire) != payload {
			t.Errorf("%q is %q, and back %q", payload, wire, Unwire(wire))
		}
	}
	for _, cut := range []string{"a~3..", "a~3....", "a~3x.."} {
		if got := Unwire(cut); got != cut {
			t.Errorf("%q is taken for %q", cut, got)
		}
	}
}

func TestDamagedPadding(t *testing.T) {
	for text, want := range map[string]bool{"a~3./.": true, "a~3..": true, "a~3...": false, "a~3": false, "a": false, "a~b": false} {
		if sent, got := Damaged(text); got != want || got && sent != "a~3" {
			t.Errorf("%q: damaged is %v, and the payload %q", text, got, sent)
		}
	}
}

func TestPaddingsAreFoundInAFile(t *testing.T) {
	// A padding is the N dots that follow "~N". The second padding is damaged, and the last one is truncated.
	got := maps.Collect(Paddings([]byte("a~3...b~2./~c~1.d~9..")))
	if want := map[int]int{3: 3, 15: 1}; !maps.Equal(got, want) {
		t.Errorf("the lengths by offset are %v, want %v", got, want)
	}
}

func TestLongPaddingsAreFoundWithoutTheirDots(t *testing.T) {
	got := maps.Collect(Paddings([]byte(Wire("a~800") + Wire("b~5000")[:4007])))
	if want := map[int]int{5: 800, 811: 4000}; !maps.Equal(got, want) {
		t.Errorf("the lengths by offset are %v, want %v", got, want)
	}
}
