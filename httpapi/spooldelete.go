package httpapi

import (
	"net/http"
	"slices"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/fsm"
)

func deleteSpool(c *request) *problem {
	if c.spool == fsm.DefaultSpool {
		return badRequest("The spool %s always exists and cannot be deleted", fsm.DefaultSpool)
	}
	answer, p := c.read(fsm.Query{Kind: fsm.QuerySpool})
	if p != nil {
		return p
	}
	if answer.Spools[0].Queues > 0 {
		return problemSpoolNotEmpty
	}
	if p := c.checkNoChannelDelivers(); p != nil {
		return p
	}
	if answer.Rules >= fsm.WholeSpools {
		_, p = c.do(&fsm.Command{Op: fsm.OpDeleteSpool, Spool: c.spool})
	} else {
		p = c.deleteSpoolInSteps()
	}
	if p != nil {
		return p
	}
	c.awaitSpread()
	c.respond(http.StatusNoContent)
	return nil
}

// checkNoChannelDelivers refuses to delete a spool that a channel names, because the channel would deliver
// into the next spool of that name.
func (c *request) checkNoChannelDelivers() *problem {
	answer, p := c.read(fsm.Query{Kind: fsm.QueryDocuments, Document: fsm.ChannelDocument, Limit: fsm.MaxDocuments})
	if p != nil {
		return p
	}
	delivers := func(s channel.Step) bool { return s.Enqueue != nil && s.Enqueue.Spool == c.spool }
	for _, d := range answer.Documents {
		if config, err := channel.Parse([]byte(d.Document)); err == nil && slices.ContainsFunc(config.Steps, delivers) {
			return &problem{status: problemSpoolNotEmpty.status, kind: problemSpoolNotEmpty.kind,
				message: "The channel " + d.Name + " delivers into this spool, so the spool was not deleted. Change or delete the channel first."}
		}
	}
	return nil
}

// deleteSpoolInSteps deletes a spool without queues in a cluster below log version [fsm.WholeSpools]. It
// removes the spool from the API keys first. In the other order, a crash between the two steps would leave
// keys that grant access to the next spool with this name.
func (c *request) deleteSpoolInSteps() *problem {
	// This read fails if the spool is suspended, or the leader is too old for topics. The deletion then decides.
	if topics, _ := c.read(fsm.Query{Kind: fsm.QueryTopics, Limit: 1}); len(topics.Topics) > 0 {
		return problemSpoolNotEmpty
	}
	keysChanged, err := c.s.keys.RemoveSpool(c.commandContext(), c.spool)
	if err != nil {
		return problemUnconfirmed
	}
	_, p := c.do(&fsm.Command{Op: fsm.OpDeleteSpool, Spool: c.spool})
	if p != nil && keysChanged {
		// The error response p may tell the client that nothing was changed, but the spool has already been
		// removed from the API keys that listed it. Report an unknown outcome instead.
		return problemUnconfirmed
	}
	return p
}
