package faulttest

import (
	"cmp"
	"errors"
	"testing"
	"time"
)

// The manual's number of attempts rests on these limits. Higher ones would also fail producers that follow
// it, if their attempts count for the whole run.
func TestCasesFailFewAttempts(t *testing.T) {
	limits := map[string]int{"500": 6, "502": 6, "504": 6, "503": 4, "all": 7, "items": 6}
	for seed := range uint32(100) {
		for _, c := range producerCases(time.Second, seed) {
			total, inARow := 0, 0
			for _, s := range c.steps {
				if fails := s.fault.Fault != "" && s.fault.Fault != "delay"; fails {
					total, inARow = total+1, inARow+1
				} else {
					inARow = 0
				}
				if total > cmp.Or(limits[c.name], 3) || inARow > 2 {
					t.Fatalf("with seed %d, %s fails %d attempts, and %d in a row", seed, c.name, total, inARow)
				}
			}
		}
	}
}

func TestALoggedLossExcusesNoRepeat(t *testing.T) {
	v := Verdict{Injected: 1, Lost: []string{"a"}, Repeated: []string{"b"}}
	if got := (producerCase{mayGiveUp: true}).judge(v, ending{report: "refused a"}, time.Second); got.Outcome != outcomeRepeated {
		t.Errorf("got %s", got.Outcome)
	}
}

func TestOnlyAReportedLossIsExcused(t *testing.T) {
	exit := errors.New("exit status 1")
	for _, tt := range []struct {
		mayGiveUp bool
		injected  uint64
		exit      error
		want      string
	}{
		{true, 1, exit, outcomePassed},
		{true, 1, nil, outcomeLost},
		{true, 1, errHung, outcomeLeftOut},
		{true, 0, exit, outcomeError},
		{false, 1, exit, outcomeError},
	} {
		got := producerCase{mayGiveUp: tt.mayGiveUp}.judge(Verdict{Injected: tt.injected, Lost: []string{"a"}}, ending{exit: tt.exit}, time.Second)
		if got.Outcome != tt.want {
			t.Errorf("%+v: got %s", tt, got.Outcome)
		}
	}
}

// Every combination of facts is judged in every case.
func TestWhatAPassProves(t *testing.T) {
	for _, c := range append(producerCases(time.Second, 1), partialBatches) {
		for _, exit := range []error{nil, errHung, errors.New("exit status 1")} {
			for facts := range 1 << 6 {
				bit := func(n int) int { return facts >> n & 1 }
				v := Verdict{Injected: uint64(bit(0)), Lost: make([]string, bit(1)), Repeated: make([]string, bit(2)), Unexpected: make([]string, bit(3))}
				end := ending{exit: exit, report: "x"[:bit(4)], outlasted: bit(5) == 1}
				got := c.judge(v, end, time.Second)
				struck := v.Injected > 0 || c.name == caseNone
				gaveUpAloud := c.mayGiveUp && exit != errHung && (exit != nil || end.report != "")
				finished := exit == nil && len(v.Lost) == 0 && !end.outlasted
				damaged := len(v.Repeated)+len(v.Unexpected) > 0
				if got.Passed != (struck && !damaged && (gaveUpAloud || finished)) || damaged && !got.failed() {
					t.Fatalf("%s with %+v and %+v: got %s", c.name, v, end, got.Outcome)
				}
			}
		}
	}
}
