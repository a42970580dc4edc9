package repair

import (
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster/backlog"
	"github.com/spoolraft/spoolraft/cluster/member"
)

func TestTheFastestSourceSendsNearlyEverything(t *testing.T) {
	t.Parallel()
	type rates = map[member.ID]int // in bytes per second
	const slow, fast = 60 << 10, 10 << 20
	payload := make([]byte, backlog.BatchBytes)
	var s sources
	now := time.Unix(0, 0)
	fetchFor := func(d time.Duration, speed rates) (sent rates, total int) {
		sent = rates{}
		for end := now.Add(d); now.Before(end); {
			order, bytes := s.plan([]candidate{{id: "unfit"}, {id: "leader", fit: true, leads: true}, {id: "follower", fit: true}}, now)
			if len(order) != 3 || order[2] != "unfit" {
				t.Fatalf("the order is %v", order)
			}
			took := time.Duration(bytes) * time.Second / time.Duration(speed[order[0]])
			s.record(order[0], []copyResponse{{bytes: payload[:bytes]}}, took)
			now = now.Add(took)
			sent[order[0]] += bytes
			total += bytes
		}
		return sent, total
	}
	for _, phase := range []struct {
		speed rates
		want  member.ID
	}{
		{rates{"leader": fast, "follower": slow}, "leader"},
		{rates{"leader": fast, "follower": fast}, "follower"},
		{rates{"leader": fast, "follower": slow}, "leader"},
		{rates{"leader": slow, "follower": fast}, "follower"},
	} {
		fetchFor(sampleInterval+time.Second, phase.speed)
		sent, total := fetchFor(sampleInterval, phase.speed)
		if possible := fast * int(sampleInterval.Seconds()); sent[phase.want] < possible*9/10 {
			t.Errorf("at the rates %v, %s sent %d of %d bytes, although it could send %d", phase.speed, phase.want, sent[phase.want], total, possible)
		}
	}
}

func TestOnlyAWholeResponseProvesASupply(t *testing.T) {
	t.Parallel()
	var s sources
	if s.sentAll("b") {
		t.Error("a member that was never asked counts as a supplier")
	}
	whole := []copyResponse{{code: copyFollows}}
	for what, responses := range map[string][]copyResponse{"failed": nil, "partial": {{code: copyBad}, {code: copyFollows}}} {
		s.record("b", whole, time.Second)
		before := s.sentAll("b")
		s.record("b", responses, time.Second)
		if after := s.sentAll("b"); !before || after {
			t.Errorf("b counts as a supplier after a whole response: %t, and after a %s one: %t", before, what, after)
		}
	}
}
