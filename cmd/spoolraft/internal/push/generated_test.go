package push

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/scenario"
)

const (
	shortRetention, longRetention = 2 * time.Minute, 96 * time.Hour
	burstSize                     = 200
	failingTenant                 = "0"
)

// situation is one generated scenario. The queue has the default retries and a dead-letter queue.
type situation struct {
	status    int
	fault     string
	load      string
	groups    bool
	slots     int
	retention time.Duration
	urgent    int // how many messages with a priority arrive when the fault begins
}

func situations() (all []situation) {
	for _, status := range []int{422, 500, 404, 401, 502, 503, noResponse, unreachable} {
		for _, fault := range []string{"outage", "burst", "some", "tenant", "random"} {
			ofMessages := fault == "burst" || fault == "some"
			if status == 422 && !ofMessages || status == unreachable && (ofMessages || fault == "tenant") {
				continue
			}
			for _, load := range []string{"idle", "quiet", "busy", "backlog"} {
				for variant := range 8 {
					s := situation{status, fault, load, variant&1 != 0, []int{1, 8}[variant>>1&1], []time.Duration{shortRetention, longRetention}[variant>>2], 0}
					if !s.groups || fault != "tenant" {
						all = append(all, s)
					}
				}
			}
		}
	}
	return all
}

// faultEnds returns when the traffic and any temporary fault end.
func (s situation) faultEnds() time.Duration {
	if s.fault == "outage" {
		return faultBegins + 20*time.Minute
	}
	return faultBegins + 5*time.Minute
}

// lasts returns how long a trial runs. Messages that are always refused would only repeat themselves for hours.
func (s situation) lasts() time.Duration {
	if isBusy(s.status) {
		return time.Hour
	}
	return horizon
}

func (s situation) jobs() (all []*job) {
	dice := rand.New(rand.NewPCG(1, 2))
	bad := 0
	add := func(sent time.Duration, isBad bool) {
		j := &job{sent: sent, dice: rand.New(rand.NewPCG(3, uint64(len(all)))), ended: horizon}
		if isBad {
			bad++
			j.badNumber = bad
		}
		if s.groups {
			j.group = strconv.Itoa(dice.IntN(50))
		} else if s.fault == "tenant" {
			j.tenant = strconv.Itoa(dice.IntN(4))
		}
		all = append(all, j)
	}
	someBad := func() bool { return s.fault == "some" && len(all)%20 == 1 }
	add(0, false)
	for s.load == "backlog" && len(all) < 1000 {
		add(0, someBad())
	}
	gap := map[string]time.Duration{"idle": horizon, "quiet": 30 * time.Second, "busy": time.Second, "backlog": 30 * time.Second}[s.load]
	for sent := 2 * faultBegins; sent < s.faultEnds(); sent += gap {
		add(sent, someBad())
	}
	for i := 0; s.fault == "burst" && i < burstSize; i++ {
		add(faultBegins, true)
	}
	for range s.urgent {
		add(faultBegins, s.fault == "urgent")
		all[len(all)-1].priority = uint8(1 + dice.IntN(fsm.MaxPriority))
	}
	slices.SortStableFunc(all, func(a, b *job) int { return cmp.Compare(a.sent, b.sent) })
	return all
}

func (s situation) statusFor(j *job, now time.Duration) int {
	affected := s.fault == "outage" || j.tenant == failingTenant || s.fault == "random" && j.dice.IntN(20) == 0
	if j.badNumber > 0 || affected && now >= faultBegins && now < s.faultEnds() {
		return s.status
	}
	return 200
}

func (x *trial) sum(value func(*job) int) (total float64) {
	for _, j := range x.jobs {
		total += float64(value(j))
	}
	return total
}

func (x *trial) count(matches func(*job) bool) float64 {
	return float64(len(slices.DeleteFunc(slices.Clone(x.jobs), func(j *job) bool { return !matches(j) })))
}

// percentile returns the seconds within which that share of the matching messages ended, once their groups let them go.
func (x *trial) percentile(share float64, matches func(*job) bool) float64 {
	var waits []float64
	unblocked := map[string]time.Duration{}
	for _, j := range x.jobs {
		if ready := max(j.sent, unblocked[j.group]); matches(j) && ready < horizon {
			waits = append(waits, (j.ended - ready).Seconds())
		}
		if j.group != "" {
			unblocked[j.group] = j.ended
		}
	}
	if slices.Sort(waits); len(waits) == 0 {
		return 0
	}
	return waits[int(share*float64(len(waits)-1))]
}

// releasedWaits has the seconds that good messages waited under the better of the first two rejected rules in DESIGN.md,
// in the situations in which that comes near the margin. The other situations must do with the margin alone.
var releasedWaits = map[situation]float64{
	{status: noResponse, fault: "burst", load: "quiet", slots: 1, retention: longRetention}: 1999,
	{status: noResponse, fault: "burst", load: "quiet", slots: 8, retention: longRetention}: 240,
	{status: noResponse, fault: "burst", load: "busy", slots: 1, retention: longRetention}:  1599,
	{status: noResponse, fault: "burst", load: "busy", slots: 8, retention: longRetention}:  190,
}

// comparison judges the trial of one situation.
type comparison struct {
	t     *testing.T
	worst map[string]float64
	trial *trial
}

// require records a measurement, and checks it against a limit.
func (c comparison) require(name string, measure func(*trial) float64, limit float64) {
	got := measure(c.trial)
	c.worst[name] = max(c.worst[name], got)
	if got > limit {
		c.t.Errorf("%+v: %s: %.4g, want at most %.4g", c.trial.situation, name, got, limit)
	}
}

// nearReleases returns the limit for a wait: a quarter more than the recorded one, and a margin.
func (s situation) nearReleases(margin float64) float64 { return 1.25*releasedWaits[s] + margin }

// TestGeneratedSituations checks the outcomes in DESIGN.md. The nightly tier runs every situation, and -v prints the worst results.
func TestGeneratedSituations(t *testing.T) {
	worst := map[string]float64{}
	for _, s := range scenario.Sample(situations(), 20) {
		c := comparison{t, worst, runTrial(t, s, new(currentRule))}
		switch {
		case s.retention == shortRetention:
			c.require("(a) messages deleted after a failure that used no retry", func(x *trial) float64 {
				return x.count(func(j *job) bool { return j.spared && j.fate == "" })
			}, 0)
		case s.fault == "outage":
			c.checkOutage(s)
		default:
			c.checkBadMessages(s)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(worst)) {
		t.Logf("%s: %.4g", name, worst[name])
	}
}

func (s situation) turnsAway() bool {
	return isBusy(s.status) || deniesAccess(s.status) || s.status == 502
}

func (c comparison) checkBadMessages(s situation) {
	if !isBusy(s.status) {
		c.require("(a) minutes until a bad message is a dead letter", func(x *trial) float64 {
			return x.percentile(1, func(j *job) bool { return j.badNumber > 0 && j.fate != "ignored" }) / 60
		}, 210)
	}
	isGood := func(j *job) bool { return j.badNumber == 0 && j.tenant != failingTenant }
	working := s
	working.status = 200
	usual := runTrial(c.t, working, new(currentRule)).percentile(0.9, isGood)
	name, limit := "(b) seconds that good messages wait behind 404, 422 or 500", s.nearReleases(15)
	switch {
	case s.status == noResponse:
		name, limit = "(b) seconds that good messages wait behind timeouts", s.nearReleases(15+burstSize*10/float64(s.slots))
	case s.turnsAway():
		name, limit = "(b) seconds that good messages wait behind refusals or 502", s.nearReleases(15+burstSize*restStep.Seconds())
	}
	c.require(name, func(x *trial) float64 { return x.percentile(0.9, isGood) - usual }, limit)
}

func (c comparison) checkOutage(s situation) {
	rate := func(x *trial) float64 { return float64(x.earlyRequests) / 30 }
	retries := func(x *trial) float64 { return x.sum(func(j *job) int { return j.retries }) }
	if s.turnsAway() {
		c.require("(c) requests a second to a service that refuses them or gives 502", rate, 11)
	} else {
		c.require("(c) requests a second at other failures", rate, float64(20*s.slots))
	}
	if s.turnsAway() && s.status != 502 {
		c.require("(c) retries used by refusals", retries, 0)
	}
	c.require("(d) messages that are not acked after an outage", func(x *trial) float64 {
		return x.count(func(j *job) bool { return j.fate != "acked" })
	}, 0)
	c.require("(d) minutes from the end of an outage to the last ack", func(x *trial) float64 {
		last := slices.MaxFunc(x.jobs, func(a, b *job) int { return cmp.Compare(a.ended, b.ended) })
		return max(last.ended-s.faultEnds(), 0).Minutes()
	}, s.nearReleases(5))
}
