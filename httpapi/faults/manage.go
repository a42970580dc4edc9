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
}

// stateJSON is the response to a list request. PendingSends lets a test program wait until no send is in
// progress before it inspects a queue. Injector is the id of the [Injector] that holds the rules. Two
// nodes that report the same id share their rules.
type stateJSON struct {
	Items        []ruleJSON `json:"items"`
	PendingSends int64      `json:"pendingSends"`
	Injector     string     `json:"injector"`
}

func (r *rule) json() ruleJSON {
	return ruleJSON{ID: strconv.FormatUint(r.id, 10), spec: r.spec, Matched: r.matched, Injected: r.injected, HiddenSuccesses: r.hidden, LongestWaitMs: r.longestWait.Milliseconds()}
}

// errorJSON has the form of the API's errors.
type errorJSON struct {
	Kind    string `json:"kind,omitempty"`
	Message string `json:"message"`
}

// manage serves the requests that list, add and remove rules.
func (i *Injector) manage(api http.Handler, w http.ResponseWriter, r *http.Request) {
	if !authorized(api, w, r) {
		return
	}
	if r.URL.RawQuery != "" {
		refuse(w, http.StatusBadRequest, "", "This request does not accept query parameters. Nothing was changed. Remove them and retry.")
		return
	}
	id, one := strings.CutPrefix(r.URL.Path, rulesPath+"/")
	switch {
	case !one && r.Method == http.MethodGet:
		writeJSON(w, http.StatusOK, stateJSON{i.list(), i.pendingSends.Load(), i.requestPrefix})
	case !one && r.Method == http.MethodPost:
		i.add(w, r)
	case !one && r.Method == http.MethodDelete:
		i.clear()
		w.WriteHeader(http.StatusNoContent)
	case one && r.Method == http.MethodDelete:
		i.remove(w, id)
	default:
		allow := "GET, POST, DELETE"
		if one {
			allow = "DELETE"
		}
		w.Header().Set("Allow", allow)
		refuse(w, http.StatusMethodNotAllowed, "", "This path does not support the request method. Nothing was changed. The Allow header lists the supported methods.")
	}
}

// authorized reports whether the request's key has the admin scope. If it does not, the client gets the
// API's rejection. To find out, authorized sends the API a probe request with the same key. The probe
// needs the admin scope and has an invalid queue name, so an admin key gets 400, and nothing is read or
// changed.
func authorized(api http.Handler, w http.ResponseWriter, r *http.Request) bool {
	probe := r.Clone(r.Context())
	probe.Method, probe.Body, probe.ContentLength = http.MethodPut, http.NoBody, 0
	probe.URL.Path, probe.URL.RawPath, probe.URL.RawQuery = "/v1/spools/default/queues/!", "", ""
	probe.Header = http.Header{"Authorization": r.Header["Authorization"]}
	verdict := hold(w)
	api.ServeHTTP(verdict, probe)
	if verdict.status == http.StatusBadRequest {
		return true
	}
	verdict.release()
	return false
}

func (i *Injector) hasRules() bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	return len(i.rules) > 0
}

func (i *Injector) list() []ruleJSON {
	i.mu.Lock()
	defer i.mu.Unlock()
	items := make([]ruleJSON, len(i.rules))
	for n, r := range i.rules {
		items[n] = r.json()
	}
	return items
}

func (i *Injector) add(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxRuleBytes))
	if tooLarge := new(http.MaxBytesError); errors.As(err, &tooLarge) {
		refuse(w, http.StatusRequestEntityTooLarge, "", fmt.Sprintf("The body is larger than %d bytes, so no rule was added.", maxRuleBytes))
		return
	} else if err != nil {
		refuse(w, http.StatusBadRequest, "", "The body ended before its declared length, so no rule was added.")
		return
	}
	s, err := parseSpec(body)
	if err != nil {
		refuse(w, http.StatusBadRequest, "", "The rule is invalid: "+err.Error()+". Nothing was changed; correct it and send it again.")
		return
	}
	added, ok := i.addRule(s)
	if !ok {
		refuse(w, http.StatusConflict, "", fmt.Sprintf("The limit of %d rules has been reached, so this one was not added. Remove some first.", maxRules))
		return
	}
	i.logger.Warn("a fault rule was added", "rule", added.ID, "fault", s.Fault, "when", s.When, "operation", s.Operation)
	writeJSON(w, http.StatusCreated, added)
}

func (i *Injector) addRule(s spec) (ruleJSON, bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if len(i.rules) >= maxRules {
		return ruleJSON{}, false
	}
	i.lastID++
	r := newRule(i.lastID, s)
	i.rules = append(i.rules, r)
	return r.json(), true
}

func (i *Injector) clear() {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.rules = nil
	i.logger.Warn("all fault rules were removed")
}

func (i *Injector) remove(w http.ResponseWriter, id string) {
	i.mu.Lock()
	had := len(i.rules)
	i.rules = slices.DeleteFunc(i.rules, func(r *rule) bool { return strconv.FormatUint(r.id, 10) == id })
	removed := len(i.rules) < had
	i.mu.Unlock()
	if !removed {
		refuse(w, http.StatusNotFound, "rule_not_found", "There is no rule with this id, so nothing was changed. GET "+rulesPath+" lists the rules.")
		return
	}
	i.logger.Warn("a fault rule was removed", "rule", id)
	w.WriteHeader(http.StatusNoContent)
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
