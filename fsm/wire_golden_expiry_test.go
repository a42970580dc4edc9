package fsm_test

import "github.com/spoolraft/spoolraft/fsm"

var expirySettings = fsm.Settings{RetentionSeconds: 60, DeadLetterQueue: "wide", DeadLetterExpired: true}

// expiryCommands returns commands that need log version 28. They all succeed on a machine that has just
// applied deliveryCommands.
func expiryCommands() []namedCommand {
	expiring := func(c fsm.Command) fsm.Command {
		c.Spool, c.Queue = fsm.DefaultSpool, "expiring"
		return c
	}
	return []namedCommand{
		{"adopt version 28", fsm.AdoptRules(28, false)},
		{"create with dead-lettering at expiry", expiring(fsm.Command{Op: fsm.OpCreateQueue, Patch: fsm.FullPatch(expirySettings)})},
		{"send a message that will expire", expiring(fsm.Command{Op: fsm.OpSend, Payload: "p", Envelope: fullEnvelope})},
		{"resume after the expiry", fsm.Command{Op: fsm.OpResume, AtMs: 2_000_000_000_000}},
		{"dead-letter the expired message", expiring(fsm.Command{Op: fsm.OpDeadLetter, Count: 1})},
		{"send a message to receive without a failed state", expiring(fsm.Command{Op: fsm.OpSend, Payload: "p"})},
		{"receive without a failed state", expiring(fsm.Command{Op: fsm.OpReceiveMany, Count: 1, NoFailedState: true})},
	}
}

func expiryResults() []namedResult {
	return []namedResult{
		{"created with dead-lettering at expiry", fsm.Result{Queue: &fsm.QueueInfo{Name: "expiring", State: fsm.QueueActive, Settings: expirySettings}}},
		{"deliveries with stable ids", fsm.Result{AtMs: 1, Deliveries: []fsm.Delivery{{ID: fsm.MessageID{Queue: 1, Message: 2}, StableID: fsm.StableID{Queue: 1 << 58, Message: 3}}}}},
		{"no dead-letter queue", fsm.Result{Code: fsm.CodeNoDeadLetterQueue}},
	}
}
