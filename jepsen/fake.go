package main

import "cmp"

// fakeBugs maps the names that some bugs have with --deploy fake to their usual names.
var fakeBugs = map[string]string{
	"double-lease":  "lease-granted-twice",
	"early-answer":  "answered-before-the-flush",
	"early-window":  "key-forgotten-early",
	"forget-keys":   "keys-forgotten-by-the-next-leader",
	"half-window":   "half-of-the-keys",
	"skewed-expiry": "expiry-by-the-own-clock",
	"stuck-claim":   "claim-kept-in-flight",
}

// translateFake turns --deploy fake into --deploy process with a server that is built from the source.
func (o *options) translateFake() {
	if o.deploy == "fake" {
		o.deploy, o.binary, o.older, o.plant = "process", "", "", cmp.Or(fakeBugs[o.plant], o.plant)
	}
}
