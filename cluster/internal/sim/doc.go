// Package sim runs whole clusters of real nodes in virtual time, injects faults, and checks the
// guarantees. DESIGN.md explains how to use it and what it does not cover.
//
// A run follows a [Schedule], which is either written by hand or generated from a seed:
//
//	schedule.go, generate.go  what happens in a run
//	steps.go, events.go       the meaning of each step, and the events that a step can wait for
//	disk.go                   what the nodes use instead of fsync; package simnet replaces their sockets
//	damage.go, smalldisk.go   damaged payload files, and a disk that really fills up
//	clocks.go                 wrong clocks, and log time after their correction
//	rebuild.go                restores, recoveries and resets, by mistake and by the manual
//	machine.go                starting, stopping and crashing a node
//	clients.go, ledger.go     the workload, and the safety rules that its results must obey
//	copies.go                 which machines have a good copy of each message
//	explorer.go, author.go    a client that uses every operation and option
//	reference.go, requests.go the replay of the log in the model, which judges that client's responses
//	consensus.go              Raft's own invariants
//	recovery.go, endure.go    the liveness and health rules, after and during faults
//	run.go, execute.go        one run, and the process that contains it
//
// These invariants keep virtual time moving and the verdicts sound:
//
//   - Only the current step of the schedule changes a machine's state or calls synctest.Wait.
//   - No goroutine sleeps while it holds a mutex that another goroutine is waiting for. Virtual time
//     stands still while any goroutine waits for a mutex, so that sleep would never end.
//   - A crashed process cannot reach the network, a client, or the disk that the machine's next
//     process uses.
//   - The schedule respects the product's assumptions: a quorum of nodes retains its data, each payload
//     has an intact copy, and a quorum of the clocks agrees. A step that would break an assumption
//     does nothing.
package sim
