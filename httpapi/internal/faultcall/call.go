package faultcall

import (
	"context"
	"net/http"
)

// Action is what a request does with the rules.
type Action int

// These are the actions. List also stands for a request with an unsupported method, which changes nothing.
const (
	List Action = iota
	Add
	End
	Remove
	Clear
)

// Call is a request about fault rules.
type Call struct {
	Action Action
	// Serve responds to the request. The API calls it only for a key with the admin scope, and passes the
	// spools to which that key is restricted, or nil.
	Serve func(w http.ResponseWriter, spools []string) Rule
}

// Rule describes, for the logs, the rule that a request concerned. It is zero if there was none.
type Rule struct {
	ID, Spool, Queue, Topic string
}

type contextKey struct{}

// Attach returns a copy of r that carries the call.
func Attach(r *http.Request, call Call) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), contextKey{}, call))
}

// Of returns the call that r carries.
func Of(r *http.Request) (Call, bool) {
	call, ok := r.Context().Value(contextKey{}).(Call)
	return call, ok
}
