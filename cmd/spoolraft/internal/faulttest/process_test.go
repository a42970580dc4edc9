package faulttest

import (
	"strings"
	"testing"
)

func TestErrorLine(t *testing.T) {
	for stderr, want := range map[string]string{
		"retrying\ngiving up\n": "giving up",
		"TypeError: fetch failed\n    at main (a.js:1) {\n}\n\nNode.js v20.20.2\n": "TypeError: fetch failed",
		"OSError: reset\n\nTraceback:\n  File a.py\nurllib.error.URLError: down\n": "urllib.error.URLError: down",
		"<ref *1> AxiosError: socket hang up\n  code: 1\n}\n\nNode.js v20.20.2\n":  "AxiosError: socket hang up",
		"panic: no key\n\ngoroutine 1 [running]:\nmain.main()\n":                   "panic: no key",
		"worker: no table\n    at main (a.js:1)\n":                                 "worker: no table",
	} {
		if got := errorLine(stderr); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestALongOutputKeepsItsEnd(t *testing.T) {
	var all strings.Builder
	tail := &outputTail{forward: &all}
	for _, text := range []string{"first", strings.Repeat("x", maxTail-4), "last"} {
		_, _ = tail.Write([]byte(text))
	}
	if got, want := tail.String(), "[5 earlier bytes left out]\n"+all.String()[5:]; got != want {
		t.Errorf("got %.40q", got)
	}
}
