package reason

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// The answers are part of the log format, so none of them may change.
func TestMatches(t *testing.T) {
	long := strings.Repeat("abc ", 36)
	for _, c := range []struct {
		pattern, reason string
		want            bool
	}{
		{"card declined", "card declined", true},
		{"card declined", " card\n declined ", true},
		{"card declined", "Card declined", false},
		{"card declined", "card declined: reported stolen", false},
		{"TimeoutError", "ReadTimeoutError", false},
		{"E1001", "E10012", false},
		{"E10012", "E1001", false},
		{"…", "E1001", true},
		{"…", "invalid", false},
		{"order … failed", "order 9f3a-21 failed", true},
		{"order … failed", "order validation failed", false},
		{"order … failed", "order 1 2 failed", false},
		{"… got 503", "ann@example.com got 503", true},
		{"… got 503", "ann@example.com got 402", false},
		{"no key …", `no key "a b"`, true},
		{"no key …", "no key 'a b'", true},
		{"can…t", "can't or won't", false},
		{"wait…", "wait…", true},
		{"bad (at a.py:…)", "bad (at a.py:12)", false},
		{"bad (at …:…)", "bad (at 10:12 h)", false},
		{long + "…", long + strings.Repeat("x ", 55), true},
		{long + "… (at a.py:1)", long + strings.Repeat("x", 100) + " (at a.py:1)", true},
		{long + "…", long + strings.Repeat("x", 108), false},
	} {
		if got := Matches(c.pattern, c.reason); got != c.want {
			t.Errorf("Matches(%q, %q) = %v", c.pattern, c.reason, got)
		}
	}
	if !Contains("TIMEOUT  error", "read timeout\nError") || Contains("É", "é") || Contains("a…c", "a1c") {
		t.Error("Contains must ignore only white space and the case of ASCII letters")
	}
}

func numbered(format string, from, to int) map[string]uint64 {
	reasons := map[string]uint64{}
	for i := from; i <= to; i++ {
		reasons[fmt.Sprintf(format, i, 500+i%2)] = 1
	}
	return reasons
}

func TestRankKeepsCodesApartAndJoinsData(t *testing.T) {
	for want, reasons := range map[string]map[string]uint64{
		"[{card declined 60} {card declined: stolen 30}]":       {"card declined": 60, "card declined: stolen": 30},
		"[{E1001 50} {E2002 25} {invalid address 25}]":          {"E1001": 50, "E2002": 25, "invalid address": 25},
		"[{got 400 1} {got 402 1} {got 404 1} {got 503 1}]":     {"got 503": 1, "got 402": 1, "got 400": 1, "got 404": 1},
		"[{23505 9} {40P01 9} {42601 9} {5.1.1 9}]":             {"23505": 9, "40P01": 9, "42601": 9, "5.1.1": 9},
		"[{no a 1} {no b 1} {no c 1} {no d 1}]":                 {"no a": 1, "no b": 1, "no c": 1, "no d": 1},
		"[{order … got 500 3} {order … got 501 3}]":             numbered("order %d got %d", 1, 6),
		"[{ORD-1 501 1} {ORD-2 500 1}]":                         numbered("ORD-%d %d", 1, 2),
		"[{order … status 500 200} {order … status 501 200}]":   numbered("order %d status %d", 100, 499),
		`[{{"code":"a_b","id":…} 3} {{"code":"c_d","id":…} 1}]`: {`{"code":"a_b","id":1}`: 1, `{"code":"a_b","id":2}`: 1, `{"code":"a_b","id":3}`: 1, `{"code":"c_d","id":4}`: 1},
	} {
		if got := fmt.Sprint(Rank(reasons, 10)); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestEachReasonMatchesExactlyOneRankedPattern(t *testing.T) {
	words := []string{"card", "declined", "Timeout", "ReadTimeout", "E1", "E12", "503", "7", "a@b", `"x y"`, `"`, ":", gap, "é", "(at a.py:1)", strings.Repeat("long ", 52)}
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		reasons := map[string]uint64{}
		for range 60 {
			var some []string
			for range 1 + random.IntN(3) {
				some = append(some, words[random.IntN(len(words))])
			}
			reasons[strings.Join(some, " ")]++
		}
		ranked := Rank(reasons, len(reasons))
		for reason := range reasons {
			matching := slices.DeleteFunc(slices.Clone(ranked), func(c Count) bool { return !Matches(c.Pattern, reason) })
			if len(matching) != 1 {
				t.Fatalf("seed %d: %q matches %v", seed, reason, matching)
			}
		}
	}
}
