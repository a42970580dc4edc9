package schedule

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestMissedTicks(t *testing.T) {
	const end = 2000 * minute
	for missed, old := range map[Missed]int64{"skip": 0, "latest": 1, "all": 1000} {
		for _, timing := range []Timing{{EverySeconds: minute}, {Cron: "* * * * *", TimeZone: "Asia/Kolkata"}} {
			for late, recent := range []int64{2, 1} { // A tick that is 60 seconds old is not missed yet.
				r := newRig(t)
				r.put("s", Definition{Timing: timing, Missed: missed, Queue: "q"})
				want := series(end-(old+recent-1)*minute, end, minute)
				r.at(end+int64(late), want...)
				r.at(end + 30)
				r.wantMetric("sent", len(want))
				r.wantMetric("dropped", 2000-len(want))
			}
		}
	}
}

func TestChangesSendNothingForThePast(t *testing.T) {
	r, d := newRig(t), every(10)
	r.elapsed = 15
	r.put("s", d)
	r.at(20, 20)
	r.elapsed, d.Payload = 35, []byte("a new payload keeps the due tick")
	r.put("s", d)
	r.writesNothing(func() { r.put("s", d); r.pause(false) })
	r.at(35, 30)
	r.elapsed = 39
	r.put("s", every(4))
	r.at(40, 40)
	r.pause(true)
	r.writesNothing(func() { r.put("s", every(4)); r.at(50) })
	r.put("s", d)
	r.at(75)
	r.pause(false)
	r.at(80, 80)
}

func TestRetimingKeepsTheDueTicks(t *testing.T) {
	r := newRig(t)
	retime := func(elapsed int64, seconds uint32) { r.elapsed = elapsed; r.put("s", every(seconds)) }
	retime(1, 10)
	retime(45, 4)
	r.writesNothing(func() { retime(46, 4) })
	r.at(48, 10, 20, 30, 40, 48)

	retime(61, 10) // Nodes with the old and the new file start together.
	retime(62, 4)
	r.at(62, 52, 56, 60)

	r.elapsed = 65
	r.pause(true)
	retime(225, 10)
	r.at(226)
	r.pause(false)
	r.at(230, 64, 230)
}

func TestARejectionAfterTheDryRunKeepsTheAlertPending(t *testing.T) {
	r := newRig(t)
	r.put("s", every(10))
	want := 0
	r.network = func([]fsm.Command) []fsm.Outcome {
		r.wantMetric("blocked", want)
		want = 1
		return []fsm.Outcome{{Result: fsm.Result{Code: fsm.CodeSpoolFull}}}
	}
	r.at(10)
	r.at(11)
	r.network = r.apply
	r.at(12, 10)
	r.wantMetric("blocked", 0)
}

func TestAChangeFencesTheTickInFlight(t *testing.T) {
	for _, change := range []func(*rig){
		func(r *rig) { r.pause(true) },
		func(r *rig) {
			r.put("s", Definition{Timing: Timing{EverySeconds: 10}, Missed: "all", Queue: "missing"})
		},
		func(r *rig) { must(t, r.store.Delete(t.Context(), "s")); r.put("s", every(10)) },
		func(r *rig) { r.elapsed = 9 }, // The runner's clock was ahead of log time.
	} {
		r := newRig(t)
		r.put("s", every(10))
		r.meanwhile = func() { change(r) }
		r.at(10)
	}
}

func TestADelayedCreationChangesNothing(t *testing.T) {
	r := newRig(t)
	r.meanwhile = func() { r.put("s", every(10)); r.pause(true) }
	r.put("s", every(10))
	r.at(20)
}

func TestABlockedScheduleKeepsItsPositionAndWritesNothing(t *testing.T) {
	type commands = []fsm.Command
	var (
		create    = fsm.Command{Op: fsm.OpCreateQueue, Queue: "q"}
		remove    = fsm.Command{Op: fsm.OpDeleteQueue, Queue: "q"}
		send      = fsm.Command{Op: fsm.OpSend, Queue: "q"}
		unlimit   = fsm.Command{Op: fsm.OpSetQuotas}
		topic     = fsm.Command{Op: fsm.OpCreateTopic, Topic: "t", TopicPatch: &fsm.TopicPatch{RequireMatch: new(true)}}
		subscribe = fsm.Command{Op: fsm.OpSubscribe, Topic: "t", Queue: "q", Subscription: &fsm.Subscription{}}
	)
	for cause, x := range map[string]struct{ block, fix commands }{
		"queue q does not exist":             {commands{remove}, commands{create}},
		"queue q is being deleted":           {commands{send, {Op: fsm.OpDeleteQueue, Queue: "q", Drain: true}}, commands{remove, create}},
		"is suspended":                       {commands{{Op: fsm.OpSetQuotas, Suspended: true}}, commands{unlimit}},
		"is full":                            {commands{send, {Op: fsm.OpSetQuotas, Quotas: fsm.Quotas{MaxMessages: 1}}}, commands{unlimit}},
		"topic t does not exist":             {nil, commands{topic, subscribe}},
		"topic t has no active subscription": {commands{topic}, commands{subscribe}},
	} {
		t.Run(cause, func(t *testing.T) {
			r, d := newRig(t), every(100)
			if d.Missed = "all"; strings.HasPrefix(cause, "topic") {
				d.Queue, d.Topic = "", "t"
			}
			r.put("s", d)
			r.ok(x.block...)
			r.writesNothing(func() { r.at(100); r.at(350) })
			r.wantMetric("blocked", 1)
			s, err := r.store.Get(t.Context(), "s")
			if must(t, err); !strings.Contains(s.Blocked(t.Context(), r, start), cause) {
				t.Errorf("the cause is %q", s.Blocked(t.Context(), r, start))
			}
			r.ok(x.fix...)
			r.at(351, 100, 200, 300)
			r.wantMetric("blocked", 0)
		})
	}
}

func TestTicksSurviveLostRepeatedAndReorderedCommands(t *testing.T) {
	for seed := range uint64(20) {
		r, d, random := newRig(t), every(1), rand.New(rand.NewPCG(seed, 0))
		d.Missed = "all"
		r.put("s", d)
		var proposed []fsm.Command
		r.network = func(cs []fsm.Command) []fsm.Outcome {
			proposed = append(proposed, cs...)
			for range random.IntN(12) {
				i := len(proposed) - 1 - random.IntN(min(len(proposed), 2*len(cs)))
				r.apply(proposed[i : i+1])
			}
			return slices.Repeat([]fsm.Outcome{{Err: fsm.ErrUnknown}}, len(cs))
		}
		for ; r.elapsed < 100; r.elapsed += random.Int64N(2) {
			if r.runner.round(t.Context()); random.IntN(5) == 0 {
				d.Payload = fmt.Append(nil, r.elapsed)
				r.put("s", d)
				r.elect()
			}
		}
		r.network = r.apply
		r.at(100, series(1, 100, 1)...)
	}
}

func TestClocksThatAreSetBackRepeatNoTick(t *testing.T) {
	const ahead = 480 * minute
	r, d := newRig(t), every(10*minute)
	d.Missed = "skip"
	r.put("s", d)
	r.at(ahead, ahead)
	r.at(5)
	r.wantMetric("blocked", 1)
	r.pause(true)
	r.pause(false)
	r.put("s", every(5*minute))
	r.at(10 * minute)
	r.at(ahead)
	r.at(ahead+5*minute, ahead+5*minute)
	r.wantMetric("blocked", 0)
}

func TestANewScheduleFollowsClocksThatWereSetBack(t *testing.T) {
	r := newRig(t)
	r.elapsed = 480 * minute
	r.apply(nil)
	r.elapsed = 15
	r.put("s", every(10))
	r.at(20, 20)
}

func TestATickHasItsSchedulesPriority(t *testing.T) {
	r, d := newRig(t), every(60)
	d.Priority = 7
	r.put("s", d)
	r.at(60, 60)
	if got := r.apply([]fsm.Command{{Op: fsm.OpReceive, Spool: fsm.DefaultSpool, Queue: "q"}})[0].Result; got.Priority != 7 {
		t.Errorf("received %+v", got)
	}
}
