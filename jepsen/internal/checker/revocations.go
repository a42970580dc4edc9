package checker

import (
	"fmt"
	"net/http"

	"github.com/spoolraft/spoolraft/jepsen/internal/history"
)

// checkRevocations verifies every request that used an API key of a workload. A key works until its revocation
// begins. Once that has returned, no request with the key succeeds, and none stores a message.
func checkRevocations(x *index, r *report) {
	begun, returned, received := map[string]*history.Op{}, map[string]*history.Op{}, map[string]*history.Op{}
	for _, o := range x.h.Ops {
		if o.Kind == history.Recv && o.MessageID != "" {
			received[o.Payload] = o
		}
		if o.Kind != history.KeyRevoke {
			continue
		}
		if first := begun[o.APIKey]; first == nil || o.Start < first.Start {
			begun[o.APIKey] = o
		}
		if isRevoked := o.Outcome == history.OK || o.Status == http.StatusNotFound; isRevoked {
			returned[o.APIKey] = o
		}
	}
	for _, o := range x.h.Ops {
		if o.Caller == "" {
			continue
		}
		r.Checked++
		valid := begun[o.Caller] == nil || o.End < begun[o.Caller].Start
		revoked := returned[o.Caller] != nil && o.Start > returned[o.Caller].End
		switch {
		case valid && (o.Status == http.StatusUnauthorized || o.Status == http.StatusForbidden):
			r.add("valid-key-refused", fmt.Sprintf("%s got status %d before its revocation began", o.Caller, o.Status), o)
		case revoked && o.Outcome == history.OK:
			r.add("revoked-key-works", fmt.Sprintf("%s got status %d at %s after its revocation had returned", o.Caller, o.Status, o.Node), returned[o.Caller], o)
		case revoked && o.Kind == history.Send && received[o.Payload] != nil:
			r.add("revoked-key-works", fmt.Sprintf("%s stored a message after its revocation had returned", o.Caller), returned[o.Caller], o, received[o.Payload])
		}
	}
}
