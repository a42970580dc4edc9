package propose

import (
	"cmp"
	"context"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/fsm/permit"
)

// errPermitRenewed is the outcome of a command that was refused for a permit that has been renewed since. The
// command is repeated, unless a later command of its call has an outcome that it must not overtake.
const errPermitRenewed fsm.NotAppliedError = "the request's API key or channel was changed at the same moment"

func stamp(items []*Item, p fsm.Permit) {
	for _, i := range items {
		if i.cmd.Permit != p { // Other calls may be reading a command that has no permit.
			i.cmd.Permit = p
		}
	}
}

// renewPermit renews the permit of ctx if the machine has found it stale, and reports whether it did. Each
// refused command gets an error, which [call.again] retries if the renewal has succeeded.
func (c *call) renewPermit(ctx context.Context) (renewed bool) {
	var err error
	for slot := range c.outs {
		if c.outs[slot].Result.Code != fsm.CodeStalePermit {
			continue
		}
		if err == nil {
			err = cmp.Or(permit.Renew(ctx), error(errPermitRenewed))
		}
		c.outs[slot] = fsm.Outcome{Err: err}
	}
	return err == errPermitRenewed
}
