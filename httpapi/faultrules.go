package httpapi

import (
	"net/http"

	"github.com/spoolraft/spoolraft/httpapi/internal/faultcall"
)

// faultOperations are the requests about fault rules. They have no routes: package faults passes them in.
var faultOperations = map[faultcall.Action]*operation{
	faultcall.List:   {name: "faults_list", method: http.MethodGet, ownChecks: true, scope: ScopeAdmin, run: manageFaults},
	faultcall.Add:    {name: "fault_add", method: http.MethodPost, ownChecks: true, scope: ScopeAdmin, run: manageFaults},
	faultcall.End:    {name: "fault_end", method: http.MethodPost, ownChecks: true, scope: ScopeAdmin, run: manageFaults},
	faultcall.Remove: {name: "fault_remove", method: http.MethodDelete, ownChecks: true, scope: ScopeAdmin, run: manageFaults},
	faultcall.Clear:  {name: "faults_clear", method: http.MethodDelete, ownChecks: true, scope: ScopeAdmin, run: manageFaults},
}

// faultOutcomes names the injector's rejections for the metrics and the logs.
var faultOutcomes = map[int]string{
	http.StatusBadRequest:            "bad_request",
	http.StatusForbidden:             problemForeignSpool.label(),
	http.StatusNotFound:              "rule_not_found",
	http.StatusMethodNotAllowed:      problemMethod.label(),
	http.StatusConflict:              "rule_limit",
	http.StatusRequestEntityTooLarge: "bad_request",
}

// manageFaults checks the API key, and lets the fault injector respond.
func manageFaults(c *request) *problem {
	if p := c.authorize(c.op.scope); p != nil {
		return p
	}
	if p := c.confirmKey(); p != nil {
		return p
	}
	if c.key.Reach != nil { // A rule can match the requests for any queue.
		return problemLimitedKey
	}
	call, _ := faultcall.Of(c.r)
	w := c.ec.Response()
	rule := call.Serve(w, c.key.Spools)
	c.wrote, c.status, c.bytesOut = true, w.Status, w.Size
	c.document, c.spool, c.queue, c.topic = rule.ID, rule.Spool, rule.Queue, rule.Topic
	if outcome, rejected := faultOutcomes[c.status]; rejected {
		c.outcome = outcome
	}
	return nil
}
