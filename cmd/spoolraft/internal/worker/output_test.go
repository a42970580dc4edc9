package worker

import (
	"strings"
	"testing"
	"testing/iotest"
)

// Whatever a daemon writes after the mark is no part of the result.
func TestAnOutputEndsAtItsMark(t *testing.T) {
	o := output{endMark: []byte("END")}
	for written, want := range map[string]string{"ENDlate": "", "fourENDlate": "four", "endless output": "endless "} {
		if got := o.readToMark(iotest.OneByteReader(strings.NewReader(written)), 4); string(got) != want {
			t.Errorf("%q gave %q, want %q", written, got, want)
		}
	}
}
