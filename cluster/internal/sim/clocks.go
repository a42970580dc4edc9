package sim

import (
	"errors"
	"fmt"
	"time"
)

// This file sets clocks wrong, and checks how log time follows when most of them are corrected.

// maxSlewError is how far log time may stray from half speed. Each change of leader may move it by a second.
const maxSlewError = 2 * time.Second

func (r *run) hasWrongClock() bool {
	return len(r.where(func(m *machine) bool { return m.conditions().clock != 0 })) > 0
}

// skewClock sets the machine's clock off by the step's duration. It does nothing if some clock is already
// wrong, or if there is only one voter.
func skewClock(m *machine, s Step) {
	if m.run.count(voter) >= 2 && !m.run.hasWrongClock() {
		m.injectFault(func(c *conditions) { c.clock = s.Duration })
	}
}

// stepClocks sets a majority of the clocks ahead, and waits until log time has followed. The explorers pause until the
// next check, because they judge responses by the true time.
func (r *run) stepClocks(s Step) {
	if !r.calm || !r.pauseClients() {
		return
	}
	r.reference.stepMs.Store(s.Duration.Milliseconds())
	r.ledger.allowStep(s.Duration)
	r.clients = startClients(r)
	voters := shuffled(r.dice, r.where(func(*machine) bool { return true }))
	for _, m := range voters[r.dice.below((len(voters)+1)/2):] {
		r.blame(m)
		m.injectFault(func(c *conditions) { c.clock = s.Duration })
	}
	r.tenure = nil
	r.eventually(func() error {
		if lead, err := r.lead(); err != nil || lead < s.Duration-maxSlewError {
			return errors.Join(err, fmt.Errorf("most clocks are %v ahead, but log time only %v", s.Duration, lead))
		}
		return nil
	})
}

// lead writes an entry, and returns how far its log time is ahead of the true time.
func (r *run) lead() (time.Duration, error) {
	if r.probe() == nil {
		return 0, errors.New("no node accepts a write")
	}
	return r.reference.lead(), nil
}

// slew corrects all clocks, and requires that log time loses half of the step's duration, or all of its lead.
func (r *run) slew(s Step) {
	for _, m := range r.machines {
		m.injectFault(func(c *conditions) { c.clock = 0 })
	}
	var before, after time.Duration
	measure := func(into *time.Duration) bool {
		return r.eventually(func() (err error) {
			*into, err = r.lead()
			return err
		})
	}
	// The nodes notice the correction when they next compare their clocks.
	if !r.wait(2*time.Second) || !measure(&before) {
		return
	}
	begun := time.Now()
	if !r.wait(s.Duration) || !measure(&after) {
		return
	}
	if want := max(before-time.Since(begun)/2, 0); (after - want).Abs() > maxSlewError {
		r.violate(ruleTime, "log time was %v ahead, and %v later it is %v ahead instead of %v", before, time.Since(begun), after, want)
	}
}

// endStep waits until the true time has caught up with log time, which takes at most twice the step.
func (r *run) endStep() bool {
	if r.reference.stepMs.Load() == 0 {
		return true
	}
	ok := r.eventually(func() error {
		if lead, err := r.lead(); err != nil || lead > 0 {
			return errors.Join(err, fmt.Errorf("log time is still %v ahead", lead))
		}
		return nil
	})
	r.reference.stepMs.Store(0)
	r.ledger.allowStep(0)
	return ok
}
