package checker

import (
	"fmt"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/spoolraft/spoolraft/jepsen/internal/history"
)

const (
	// searchOps is the size of the largest history, in operations, that [checkLinearizable] searches.
	searchOps = 20_000
	// searchTime is the timeout of the search.
	searchTime = 20 * time.Second
	// searchKeyOps limits the sends with one deduplication key. [checkLinearizable] skips a key that has more.
	searchKeyOps = 60
)

// checkLinearizable searches for an order of each key's sends that explains all responses: the first send
// appends a message, and every other send returns that message's id. The model has no clock and cannot
// expire keys, so it checks only queues whose deduplication window outlasts the run and never changes.
func checkLinearizable(x *index, r *report) {
	if !x.drained {
		r.Note = "not searched: the run did not finish, so a send with an unknown outcome may have been stored unobserved"
		return
	}
	if len(x.h.Ops) > searchOps {
		r.Note = fmt.Sprintf("not searched: more than %d operations", searchOps)
		return
	}
	deadline := time.Now().Add(searchTime)
	for _, name := range x.orderKeys {
		k, q := x.keys[name], x.queue(name.queue)
		if len(q.updates)+len(q.deletes) > 0 || q.window < x.runTime() || len(k.attempts) > searchKeyOps {
			continue
		}
		r.Checked += len(k.attempts)
		switch porcupine.CheckOperationsTimeout(keyModel, x.keyOperations(k), time.Until(deadline)) {
		case porcupine.Illegal:
			r.add("no-order", fmt.Sprintf("no order of the sends of the key %q explains their responses", name.key), firstOf(k.attempts, k.attempts[len(k.attempts)-1])...)
		case porcupine.Unknown:
			r.Note = fmt.Sprintf("the search timed out after %v", searchTime)
			return
		}
	}
}

// runTime returns the duration of the history.
func (x *index) runTime() int64 {
	if len(x.h.Ops) == 0 {
		return 0
	}
	return x.h.Ops[len(x.h.Ops)-1].End
}

// keyResponse is the response to a keyed send.
type keyResponse struct {
	status int    // 201, 200, or 0 if the response was lost
	id     string // the message id, if known
}

// keyModel models one key. Its state is the id of the message that holds the key, or "" if the
// key is free.
var keyModel = porcupine.Model{
	Init: func() any { return "" },
	Step: func(state, _, output any) (bool, any) {
		held, a := state.(string), output.(keyResponse)
		switch a.status {
		case 201:
			return held == "", a.id
		case 200:
			return held == a.id && held != "", held
		}
		if held == "" {
			// The response was lost, but a client saw the payload later, so this send appended the message and took the
			// key.
			return true, a.id
		}
		return false, held
	},
	Equal: func(a, b any) bool { return a == b },
}

// keyOperations converts the sends of one deduplication key into operations for the linearizability check
// against [keyModel]. It omits rejected sends, and sends with an unknown outcome whose payload was never
// seen, because they neither changed nor revealed which message holds the key.
func (x *index) keyOperations(k *key) []porcupine.Operation {
	var list []porcupine.Operation
	for _, o := range k.attempts {
		a := keyResponse{o.Status, o.MessageID}
		end := o.End
		switch {
		case o.Outcome == history.OK:
		case o.Outcome == history.Unknown && len(x.attempts[o.Payload].found) > 0:
			m := x.attempts[o.Payload].found[0]
			a, end = keyResponse{0, m.id}, m.existsBy
		case o.ErrorKind == "dedup_claimed" && o.MessageID != "":
			a.status = 200
		default:
			continue
		}
		list = append(list, porcupine.Operation{ClientId: o.Client, Input: o.ID, Call: o.Start, Output: a, Return: max(end, o.Start)})
	}
	return list
}
