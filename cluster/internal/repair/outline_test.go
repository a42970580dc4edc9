package repair

import "testing"

func TestAnOldVoterGetsAnOutlineOnlyIfItIsNeeded(t *testing.T) {
	t.Parallel()
	for what, test := range map[string]struct {
		quorumSurvey
		want bool
	}{
		"all are healthy":                       {quorumSurvey{quorum: 2, working: 2, complete: 2, allReachable: true}, false},
		"the leader lacks a file":               {quorumSurvey{quorum: 2, working: 2, complete: 1, allReachable: true, leaderPartial: true}, false},
		"the third is down":                     {quorumSurvey{quorum: 2, working: 1, complete: 2}, true},
		"the third went down while it fetched":  {quorumSurvey{quorum: 2, working: 1, complete: 1}, false},
		"a file is missing, the third is down":  {quorumSurvey{quorum: 2, working: 1, complete: 1, leaderPartial: true}, false},
		"a file is missing, the third lags too": {quorumSurvey{quorum: 2, working: 1, complete: 1, allReachable: true, leaderPartial: true}, true},
	} {
		if got := test.outlinesOldVoter(); got != test.want {
			t.Errorf("%s: it gets an outline: %v", what, got)
		}
	}
}
