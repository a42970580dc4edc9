package faults

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/httpapi/internal/faultcall"
)

// rulesPath is the URL path of the list of rules. The path of a single rule is rulesPath, a slash and the
// rule's id.
const rulesPath = "/faults"

const maxRuleBytes = 64 << 10

// ruleJSON is a rule with its counters.
type ruleJSON struct {
	ID string `json:"id"`
	spec
	Matched         uint64 `json:"matched"`
	Injected        uint64 `json:"injected"`
	HiddenSuccesses uint64 `json:"hiddenSuccesses"`
	LongestWaitMs   int64  `json:"longestWaitMs,omitempty"`
	Ended           bool   `json:"ended,omitempty"`
	keyCounts
}

// stateJSON is the response to a list request. PendingSends lets a test program wait until no send is in
// progress before it inspects a queue. Injector is the id of the [Injector] that holds the rules. Two
// nodes that report the same id share their rules. NextID lets a client choose one id for a rule that it
// adds to several nodes.
type stateJSON struct {
	Items        []ruleJSON `json:"items"`
	PendingSends int64      `json:"pendingSends"`
	Injector     string     `json:"injector"`
	NextID       string     `json:"nextId"`
}

func (r *rule) json() ruleJSON {
	return ruleJSON{ID: r.name(), spec: r.spec, Matched: r.matched, Injected: r.injected, HiddenSuccesses: r.hidden, LongestWaitMs: r.longestWait.Milliseconds(), Ended: r.hasEnded(), keyCounts: r.keys}
}

// errorJSON has the form of the API's errors.
type errorJSON struct {
	Kind    string `json:"kind,omitempty"`
	Message string `json:"message"`
}

// manage serves the requests that list, add, end and remove rules. It passes each one through the API, which
// checks its key and audits it. The body is read first, so that a slow request cannot outlast that check.
func (i *Injector) manage(api http.Handler, w http.ResponseWriter, r *http.Request) {
	id, one := strings.CutPrefix(r.URL.Path, rulesPath+"/")
	ending, ends := strings.CutSuffix(id, "/end")
	var action faultcall.Action
	var serve handler
	switch {
	case r.URL.RawQuery != "":
		serve = refusal(http.StatusBadRequest, "This request does not accept query parameters. Nothing was changed. Remove them and retry.")
	case !one && r.Method == http.MethodGet:
		serve = i.list
	case !one && r.Method == http.MethodPost:
		action, serve = faultcall.Add, i.readRule(w, r)
	case !one && r.Method == http.MethodDelete:
		action, serve = faultcall.Clear, i.clear
	case one && ends && r.Method == http.MethodPost:
		action, serve = faultcall.End, func(w http.ResponseWriter, key reach) *rule { return i.end(w, key, ending) }
	case one && ends:
		serve = wrongMethod("POST")
	case one && r.Method == http.MethodDelete:
		action, serve = faultcall.Remove, func(w http.ResponseWriter, key reach) *rule { return i.remove(w, key, id) }
	case one:
		serve = wrongMethod("DELETE")
	default:
		serve = wrongMethod("GET, POST, DELETE")
	}
	api.ServeHTTP(w, faultcall.Attach(r, faultcall.Call{Action: action, Serve: func(w http.ResponseWriter, spools []string) faultcall.Rule {
		return serve(w, spools).logged()
	}}))
}

// handler responds to an admin key's request, and returns the rule that it concerned, if any.
type handler func(w http.ResponseWriter, key reach) *rule

// reach lists the spools to which an API key is restricted. It is nil if the key may use all spools.
type reach []string

// covers reports whether the rule affects nothing outside the key's spools.
func (key reach) covers(r *rule) bool {
	closesPort := r.Fault == faultRefuse
	return key == nil || slices.Contains(key, r.Spool) && !closesPort
}

const beyondReach = "This API key is restricted to specific spools, and the rule affects others: it names another spool or none, or it closes the port. Nothing was changed. Use an admin key for all spools."

// logged describes a rule, which may be nil or may have no id yet, for the API's logs.
func (r *rule) logged() (logged faultcall.Rule) {
	if r == nil {
		return logged
	}
	if r.id != 0 {
		logged.ID = r.name()
	}
	logged.Spool, logged.Queue, logged.Topic = r.Spool, r.Queue, r.Topic
	return logged
}

// name returns the rule's id as clients see it.
func (r *rule) name() string { return strconv.FormatUint(r.id, 10) }

func refusal(status int, message string) handler {
	return func(w http.ResponseWriter, _ reach) *rule {
		refuse(w, status, "", message)
		return nil
	}
}

func wrongMethod(allow string) handler {
	return func(w http.ResponseWriter, _ reach) *rule {
		w.Header().Set("Allow", allow)
		refuse(w, http.StatusMethodNotAllowed, "", "This path does not support the request method. Nothing was changed. The Allow header lists the supported methods.")
		return nil
	}
}

func (i *Injector) hasRules() bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	return len(i.rules) > 0
}

func (i *Injector) list(w http.ResponseWriter, key reach) *rule {
	state := stateJSON{Items: []ruleJSON{}, Injector: i.requestPrefix}
	i.mu.Lock()
	for _, r := range i.rules {
		if key.covers(r) {
			state.Items = append(state.Items, r.json())
		}
	}
	state.PendingSends, state.NextID = i.pendingSends.Load(), strconv.FormatUint(i.lastID+1, 10)
	i.mu.Unlock()
	writeJSON(w, http.StatusOK, state)
	return nil
}

// readRule reads the rule in a request's body, and returns the handler that adds or rejects it.
func (i *Injector) readRule(w http.ResponseWriter, r *http.Request) handler {
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(bodyTimeout))
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxRuleBytes))
	if tooLarge := new(http.MaxBytesError); errors.As(err, &tooLarge) {
		return refusal(http.StatusRequestEntityTooLarge, fmt.Sprintf("The body is larger than %d bytes, so no rule was added.", maxRuleBytes))
	} else if err != nil {
		return refusal(http.StatusBadRequest, "The body ended before its declared length, so no rule was added.")
	}
	s, err := parseSpec(body)
	if err != nil {
		return refusal(http.StatusBadRequest, "The rule is invalid: "+err.Error()+". Nothing was changed; correct it and send it again.")
	}
	return func(w http.ResponseWriter, key reach) *rule { return i.add(w, key, newRule(0, s)) }
}

func (i *Injector) add(w http.ResponseWriter, key reach, r *rule) *rule {
	if !key.covers(r) {
		refuse(w, http.StatusForbidden, "", beyondReach)
		return r
	}
	added, ok := i.addRule(r)
	if !ok {
		refuse(w, http.StatusConflict, "", fmt.Sprintf("The limit of %d rules has been reached, so this one was not added. Remove some first.", maxRules))
		return r
	}
	i.logger.Warn("a fault rule was added", "rule", added.ID, "fault", r.Fault, "when", r.When, "operation", r.Operation)
	writeJSON(w, http.StatusCreated, added)
	return r
}

func (i *Injector) addRule(r *rule) (ruleJSON, bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if len(i.rules) >= maxRules {
		return ruleJSON{}, false
	}
	r.id = r.wantedID
	if taken := slices.ContainsFunc(i.rules, func(other *rule) bool { return other.id == r.id }); taken || r.id == 0 {
		r.id = i.lastID + 1
	}
	i.lastID = max(i.lastID, r.id)
	i.rules = append(i.rules, r)
	i.save(r)
	return r.json(), true
}

func (i *Injector) clear(w http.ResponseWriter, key reach) *rule {
	i.removeRules(key.covers)
	if key == nil {
		i.logger.Warn("all fault rules were removed")
	} else {
		i.logger.Warn("the fault rules of some spools were removed", "spools", strings.Join(key, ","))
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

func (i *Injector) remove(w http.ResponseWriter, key reach, id string) *rule {
	r := i.find(w, key, id)
	if r != nil {
		i.removeRules(func(other *rule) bool { return other == r })
		i.logger.Warn("a fault rule was removed", "rule", id)
		w.WriteHeader(http.StatusNoContent)
	}
	return r
}

func (i *Injector) removeRules(chosen func(*rule) bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	all := i.rules
	i.rules = slices.DeleteFunc(slices.Clone(all), chosen)
	for _, r := range all {
		if chosen(r) {
			i.record(entry{ruleJSON: r.json(), Removed: true})
		}
	}
}

// end makes a rule inject nothing more, and lets the requests that it delays continue.
func (i *Injector) end(w http.ResponseWriter, key reach, id string) *rule {
	r := i.find(w, key, id)
	if r == nil {
		return nil
	}
	i.mu.Lock()
	if !r.hasEnded() {
		close(r.ended)
		i.save(r)
	}
	i.mu.Unlock()
	w.WriteHeader(http.StatusNoContent)
	return r
}

// find returns the rule with the given id. If there is none that the key may change, it rejects the request
// and returns nil.
func (i *Injector) find(w http.ResponseWriter, key reach, id string) *rule {
	switch r := i.ruleNamed(id); {
	case r == nil:
		refuse(w, http.StatusNotFound, "rule_not_found", "There is no rule with this id, so nothing was changed. GET "+rulesPath+" lists the rules.")
	case !key.covers(r):
		refuse(w, http.StatusForbidden, "", beyondReach)
	default:
		return r
	}
	return nil
}

func (i *Injector) ruleNamed(id string) *rule {
	i.mu.Lock()
	defer i.mu.Unlock()
	for _, r := range i.rules {
		if r.name() == id {
			return r
		}
	}
	return nil
}

func refuse(w http.ResponseWriter, status int, kind, message string) {
	writeJSON(w, status, errorJSON{Kind: kind, Message: message})
}

// writeJSON responds with one of this package's own types, whose encoding cannot fail.
func writeJSON(w http.ResponseWriter, status int, v any) {
	body, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	body = append(body, '\n')
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	w.WriteHeader(status)
	_, _ = w.Write(body)
}
