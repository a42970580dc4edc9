package httpapi

import (
	"context"
	"net/http"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/fsm/permit"
	"github.com/spoolraft/spoolraft/httpapi/internal/faultcall"
)

// laggingBroker is a node that counts as ready, but whose own documents have stopped changing.
type laggingBroker struct {
	*localBroker
	known map[fsm.DocumentKind][]fsm.DocumentInfo
}

func (b *laggingBroker) Documents(kind fsm.DocumentKind) ([]fsm.DocumentInfo, <-chan struct{}) {
	return b.known[kind], nil
}

func (b *laggingBroker) ConfirmPermit(ctx context.Context) error { return permit.Renew(ctx) }

func TestALaggingNodeTakesNoFaultRuleFromARevokedKey(t *testing.T) {
	b := newLocalBroker()
	leader, path := newTestServer(t, b, withKeys(t)), "/v1/keys/"+idOf("srk_mine")
	wantStatus(t, do(leader, "PUT", path, `{"name": "ops", "scopes": ["admin"]}`, asAdmin...), 201)
	keys, _ := b.Documents(fsm.APIKeyDocument)
	lagging := newTestServer(t, &laggingBroker{b, map[fsm.DocumentKind][]fsm.DocumentInfo{fsm.APIKeyDocument: keys}}, withKeys(t))
	addRule := func() (added bool) {
		r := newRequest("POST", "/v1/faults", "", header{"Authorization", "Bearer srk_mine"})
		serve(lagging, faultcall.Attach(r, faultcall.Call{Action: faultcall.Add, Serve: func(w http.ResponseWriter, _ []string) faultcall.Rule {
			added = true
			w.WriteHeader(http.StatusCreated)
			return faultcall.Rule{}
		}}))
		return added
	}
	if !addRule() {
		t.Fatal("a valid key cannot add a rule")
	}
	wantStatus(t, do(leader, "DELETE", path, "", asAdmin...), 204)
	if addRule() {
		t.Error("a revoked key added a rule")
	}
}
