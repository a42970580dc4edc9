package fsm_test

import "github.com/spoolraft/spoolraft/fsm"

// tenantCommands returns commands that need log version 28. They take effect only if they are applied
// after topicCommands.
func tenantCommands() []namedCommand {
	shared := func(c fsm.Command) fsm.Command {
		c.Spool, c.Queue = fsm.DefaultSpool, "shared"
		return c
	}
	acme := withTenant(shared(fsm.Command{Op: fsm.OpSend, Payload: "p", Envelope: fullEnvelope}), "acme")
	purge := &fsm.JobOrder{Action: fsm.ActionDiscard, Tenant: "acme"}
	return []namedCommand{
		{"create with a limit for tenants", shared(fsm.Command{Op: fsm.OpCreateQueue, Patch: limitTenants("", 1).Patch})},
		{"send with a tenant", acme},
		{"send beyond the tenant's limit", acme},
		{"send without a tenant", shared(fsm.Command{Op: fsm.OpSend, Payload: "p"})},
		{"receive from two tenants", shared(fsm.Command{Op: fsm.OpReceiveMany, Count: 3, MaxBytes: 1_000})},
		{"open a job for a tenant", shared(fsm.Command{Op: fsm.OpOpenJob, Name: "purge", JobOrder: purge})},
		{"open a job for a range", shared(fsm.Command{Op: fsm.OpOpenJob, Name: "some", JobOrder: &fsm.JobOrder{
			Action: fsm.ActionDiscard, Range: fsm.IDRange{Queue: goldenTopicNumber + 1, First: 2, Last: 300},
		}})},
	}
}

// tenantGroupCommands returns commands that need log version 34.
func tenantGroupCommands() []namedCommand {
	send := fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: "shared", Payload: "p", Envelope: fullEnvelope}
	return []namedCommand{{"send with a tenant and a group", inTenant(send, "acme")}}
}

// declarationCommands returns commands that need log version 35.
func declarationCommands() []namedCommand {
	return []namedCommand{{"put declarations", fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.DeclarationsDocument, Name: "0a", Payload: "{}"}}}
}

// refusalCommands returns commands that need log version 30.
func refusalCommands() []namedCommand {
	lease := fsm.Token{Sort: fsm.Lease, Queue: 1, Message: 2, Moves: 1}
	return []namedCommand{
		{"release and keep retention", fsm.Command{Op: fsm.OpRelease, Spool: fsm.DefaultSpool, Token: lease, DelaySeconds: 5, KeepRetention: true, Reason: "busy"}},
		{"claim and send unless the store has changed", fsm.Command{
			Op: fsm.OpClaimAndSend, Spool: fsm.DefaultSpool, Queue: "wide", Name: "charges", Key: aKey(), WindowSeconds: 60, MaxKeys: 10, StoresVersion: 300,
		}},
		{"create a coalescing queue", fsm.Command{Op: fsm.OpCreateQueue, Spool: fsm.DefaultSpool, Queue: "unique", Patch: fsm.Patch{
			Set: fsm.FieldDeadLetterQueue | fsm.FieldCoalesce, To: fsm.Settings{DeadLetterQueue: "wide", Coalesce: fsm.Debounce},
		}}},
	}
}
