package statustext

import "testing"

func TestTheWordsAreThoseThatReleasedProgramsMatch(t *testing.T) {
	for released, now := range map[string]string{
		"split brain: ": SplitBrain,
		"restored, recovered or left-over data waits": OtherDataWaits,
		"this node is left over":                      LeftOver,
		"log time is ahead":                           LogTimeAhead,
		"the clock of ":                               WrongClock,
		"writes are stalled":                          WritesStalled,
		"connections and requests take":               Crowded,
		" has too little ":                            NodeFull,
		"The debounced group":                         DebouncedGroup,
		"certificate problem: ":                       CertificateProblem,
		" cannot apply these queue files: ":           RefusedFiles,
		"See docs/operations/recovery.md":             SeeRecovery,
	} {
		if now != released {
			t.Errorf("%q has become %q, which released programs do not recognize", released, now)
		}
	}
}
