package faulttest

import (
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/client"
)

// Verdict is the result of a fault test.
type Verdict struct {
	Passed          bool     `json:"passed"`
	Sent            int      `json:"sent"`
	Stored          int      `json:"stored"`
	Lost            []string `json:"lost"`       // payloads that were sent but not stored
	Repeated        []string `json:"repeated"`   // payloads that were stored more often than sent, once per extra copy
	Unexpected      []string `json:"unexpected"` // payloads that were stored but never sent
	Injected        uint64   `json:"injected"`
	HiddenSuccesses uint64   `json:"hiddenSuccesses"`
	LongestWaitMs   int64    `json:"longestWaitMs"` // the longest injected delay that the client of a send waited through without giving up

	keyed, named, keyless uint64 // see [client.FaultRule]
	change                string // where the first unexpected payload differs from its line
}

// Compare records in v which of the sent payloads were lost or stored too often, and which of the stored
// payloads were never sent.
func (v *Verdict) Compare(sent, stored []string) {
	if !slices.ContainsFunc(stored, blank) { // Blank input lines count as messages only if some stored payload is blank.
		sent = slices.DeleteFunc(sent, blank)
	}
	v.Sent, v.Stored = len(sent), len(stored)
	v.Lost, v.Repeated, v.Unexpected = []string{}, []string{}, []string{}
	left, known := make(map[string]int), make(map[string]bool)
	for _, m := range sent {
		left[m]++
		known[m] = true
	}
	for _, m := range stored {
		switch left[m]--; {
		case !known[m]:
			v.Unexpected = append(v.Unexpected, m)
		case left[m] < 0:
			v.Repeated = append(v.Repeated, m)
		}
	}
	for _, m := range sent {
		if left[m] > 0 {
			left[m]--
			v.Lost = append(v.Lost, m)
		}
	}
}

// Differs reports whether anything was lost, repeated or never sent.
func (v *Verdict) Differs() bool { return len(v.Lost)+len(v.Repeated)+len(v.Unexpected) > 0 }

// Count adds the statistics of a rule to v.
func (v *Verdict) Count(rule client.FaultRule) {
	v.Injected += rule.Injected
	v.HiddenSuccesses += rule.HiddenSuccesses
	v.LongestWaitMs = max(v.LongestWaitMs, rule.LongestWaitMs)
}

// countKeys adds what a rule has seen of the producer's keys.
func (v *Verdict) countKeys(rule client.FaultRule) {
	v.keyed += rule.Keyed
	v.named += rule.Named
	v.keyless += rule.Keyless
}

func blank(text string) bool { return strings.TrimSpace(text) == "" }
