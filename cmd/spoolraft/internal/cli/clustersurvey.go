package cli

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/internal/warning"
)

// surveyTimeout is how long a node may take to respond when the CLI asks all addresses at once.
const surveyTimeout = 2 * time.Second

// nodeView is the response of one address to a request for the status.
type nodeView struct {
	client.Cluster
	address string
	body    *bytes.Buffer
	err     error
}

// standing says how well a view speaks for the cluster. A higher one is better.
type standing int

const (
	noResponse standing = iota
	outsideCluster
	withoutLeader
	withLeader
	serving
)

func (v nodeView) standing() standing {
	switch {
	case v.err != nil:
		return noResponse
	case isFromOutside(v.Cluster):
		return outsideCluster
	case v.Healthy:
		return serving
	case v.Leader != "":
		return withLeader
	}
	return withoutLeader
}

// isFromOutside reports whether a status comes from a node that does not know the cluster's members.
func isFromOutside(o client.Cluster) bool { return o.ClusterID == "" || warns(o, warning.LeftOver) }

// certificateProblem returns a warning if this command has rejected the certificate at the address.
func (v nodeView) certificateProblem() string {
	if rejected, ok := errors.AsType[*tls.CertificateVerificationError](v.err); ok {
		return fmt.Sprintf("certificate problem: this command rejects the API certificate at %s: %v", v.address, rejected.Err)
	}
	return ""
}

// status returns the status of the first node that responds, or a better one that a search finds before searchEnd.
func (r *remote) status(ctx context.Context, api *client.Client, searchEnd time.Time) (client.Cluster, error) {
	o, err := r.firstStatus(ctx, api)
	if err != nil {
		return o, err
	}
	return r.search(ctx, o, min(time.Until(searchEnd), surveyTimeout)), nil
}

// search looks for a better status than o. It takes the whole timeout if no node serves and one is frozen.
func (r *remote) search(ctx context.Context, o client.Cluster, timeout time.Duration) client.Cluster {
	isServing := func(v nodeView) bool { return v.standing() == serving }
	if isServing(nodeView{Cluster: o}) || timeout <= 0 {
		return o
	}
	return r.bestStatus(o, r.survey(ctx, timeout, isServing))
}

// firstStatus requests the status with the client's own failover. If that fails, a refusal says best what to correct,
// and then a rejected certificate at any address.
func (r *remote) firstStatus(ctx context.Context, api *client.Client) (client.Cluster, error) {
	r.rejectedCertificate.Store(nil)
	o, err := api.Cluster(ctx)
	if refusal := refusalOf(err); refusal != nil {
		return o, explainUncheckedKey(*refusal)
	}
	if rejection := r.rejectedCertificate.Load(); err != nil && rejection != nil && ctx.Err() == nil {
		return o, rejection
	}
	return o, err
}

// bestStatus returns the status o, unless one of the views speaks better for the cluster.
func (r *remote) bestStatus(o client.Cluster, views []nodeView) client.Cluster {
	best := nodeView{Cluster: o}
	for _, v := range views {
		if v.standing() > best.standing() {
			best = v
			r.answer.body.Store(v.body) // for --json
		}
	}
	for _, v := range views {
		if problem := v.certificateProblem(); problem != "" {
			// The cluster may serve at that address, so a node must not suggest a restore or a bootstrap.
			if best.ClusterID == "" {
				best.WarningDetails = slices.DeleteFunc(best.WarningDetails, suggestsRecovery)
			}
			addWarning(&best.Cluster, apiCertificateRejected, problem)
		}
	}
	return best.Cluster
}

func suggestsRecovery(w client.Warning) bool { return w.Kind == warning.RecoveryNeeded }

// refusalOf returns the client's error if a node has refused the request, and nil otherwise.
func refusalOf(err error) *client.Error {
	if call, ok := errors.AsType[*client.Error](err); ok && call.Outcome == client.Refused {
		return call
	}
	return nil
}

// explainUncheckedKey adds advice to a node's 503. A node needs no leader for its status, but may need one to check a key.
func explainUncheckedKey(refusal client.Error) error {
	if refusal.Status == http.StatusServiceUnavailable {
		refusal.Message += " A node without a leader may be unable to check a stored API key. If this lasts, use an admin key from the nodes' key file."
	}
	return &refusal
}

// survey asks all of the command's addresses at once, until a view suffices. A single address is not asked again.
func (r *remote) survey(ctx context.Context, timeout time.Duration, suffices func(nodeView) bool) []nodeView {
	addresses := r.addresses()
	if len(addresses) < 2 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	views := make([]nodeView, len(addresses))
	var requests sync.WaitGroup
	for i, address := range addresses {
		requests.Go(func() {
			if views[i] = r.viewAt(ctx, address); suffices(views[i]) {
				cancel()
			}
		})
	}
	requests.Wait()
	return views
}

func (r *remote) viewAt(ctx context.Context, address string) nodeView {
	apart := &remote{key: r.key, timeout: r.timeout, answer: responseRecorder{trusting: r.answer.trusting}}
	api, err := apart.clientOf([]string{address})
	if err != nil {
		return nodeView{address: address, err: err}
	}
	o, err := api.Cluster(ctx)
	return nodeView{o, address, apart.answer.body.Load(), err}
}

// surveyed asks all of the command's addresses. It returns the best of their statuses and o, with the problems that only
// the other addresses show.
func (r *remote) surveyed(ctx context.Context, o client.Cluster) client.Cluster {
	views := r.survey(ctx, surveyTimeout, func(nodeView) bool { return false })
	o = r.bestStatus(o, views)
	namesPeerProblem := warns(o, warning.CertificateRejected)
	if split := compareClusters(views); split != "" {
		addWarning(&o, warning.SplitBrain, split)
	}
	for _, v := range views {
		waitsOutside := v.err == nil && v.ClusterID == "" && o.ClusterID != ""
		peerProblem := warningOf(v.Cluster, warning.CertificateRejected)
		switch {
		case peerProblem != "" && !namesPeerProblem:
			addWarning(&o, warning.CertificateRejected, peerProblem)
		case waitsOutside:
			addWarning(&o, warning.NotJoined, v.SeenBy+" at "+v.address+
				" is running, but has not joined this cluster yet. If this lasts, check its log, its --join addresses and its gossip keys")
		}
	}
	return o
}

// compareClusters returns a warning if different clusters answer at the command's addresses. The nodes cannot
// notice that if they do not reach each other.
func compareClusters(views []nodeView) string {
	at := make(map[string][]string)
	for _, v := range views {
		if v.standing() >= withoutLeader {
			at[v.ClusterID] = append(at[v.ClusterID], v.address)
		}
	}
	if len(at) < 2 {
		return ""
	}
	var texts []string
	for _, id := range slices.Sorted(maps.Keys(at)) {
		texts = append(texts, "the cluster "+id+" answers at "+strings.Join(at[id], ", "))
	}
	return "split brain: " + strings.Join(texts, ", but ") + ". A retried send can be stored in each. " + storage.SaveFirst +
		"Correct the addresses, or stop and reset the nodes of all clusters but one"
}
