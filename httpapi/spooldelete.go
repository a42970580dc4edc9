package httpapi

import (
	"context"
	"net/http"
	"slices"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/fsm"
)

func deleteSpool(c *request) *problem {
	if c.query.given&paramMode.bit() != 0 {
		return c.deleteSuspendedSpool()
	}
	return c.deleteEmptySpool()
}

// deleteSuspendedSpool deletes a spool with its contents. The default spool always exists, so it is only emptied.
func (c *request) deleteSuspendedSpool() *problem {
	if c.query.drain {
		return badRequest("The query parameter mode must be force, because a spool cannot be drained")
	}
	result, p := c.read(fsm.Query{Kind: fsm.QuerySpool})
	if p != nil {
		return p
	}
	if !result.Spools[0].Suspended {
		return &problem{status: problemSpoolNotEmpty.status, kind: problemSpoolNotEmpty.kind,
			message: "Only a suspended spool can be deleted with its contents, so nothing was deleted. Check that this is the right cluster, and suspend the spool first."}
	}
	if p := c.checkNoChannelDelivers(); p != nil {
		return p
	}
	if err := c.s.broker.EmptySpool(c.permitted(context.Background()), c.spool); err != nil {
		return problemOfError(err)
	}
	if c.spool == fsm.DefaultSpool {
		c.respond(http.StatusNoContent)
	} else if c.deleteEmptySpool() != nil {
		return problemUnconfirmed // A refusal would say that nothing was changed.
	}
	return nil
}

func (c *request) deleteEmptySpool() *problem {
	if c.spool == fsm.DefaultSpool {
		return badRequest("The spool %s always exists and cannot be deleted", fsm.DefaultSpool)
	}
	result, p := c.read(fsm.Query{Kind: fsm.QuerySpool})
	if p != nil {
		return p
	}
	if result.Spools[0].Queues > 0 {
		return problemSpoolNotEmpty
	}
	if p := c.checkNoChannelDelivers(); p != nil {
		return p
	}
	if _, p := c.do(&fsm.Command{Op: fsm.OpDeleteSpool, Spool: c.spool}); p != nil {
		return p
	}
	c.awaitSpread()
	c.respond(http.StatusNoContent)
	return nil
}

// checkNoChannelDelivers refuses to delete a spool that a channel names, because the channel would deliver
// into the next spool of that name.
func (c *request) checkNoChannelDelivers() *problem {
	delivers := func(s channel.Step) bool { return s.Enqueue != nil && s.Enqueue.Spool == c.spool }
	query := fsm.Query{Kind: fsm.QueryDocuments, Document: fsm.ChannelDocument, Limit: fsm.MaxDocuments, MaxBytes: partBytes}
	for {
		result, p := c.read(query)
		if p != nil {
			return p
		}
		for _, d := range result.Documents {
			if config, err := channel.Parse([]byte(d.Document)); err == nil && slices.ContainsFunc(config.Steps, delivers) {
				return &problem{status: problemSpoolNotEmpty.status, kind: problemSpoolNotEmpty.kind,
					message: "The channel " + d.Name + " delivers into this spool, so the spool was not deleted. Change or delete the channel first."}
			}
			query.After = d.Name
		}
		if !result.More {
			return nil
		}
	}
}
