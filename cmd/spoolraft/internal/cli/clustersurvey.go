package cli

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/client"
)

const (
	// searchTimeout is how long a node may take to give a better status than the first one.
	searchTimeout = 5 * time.Second
	// certificatePrefix begins the warnings of rejected certificates, both the nodes' and the CLI's.
	certificatePrefix = "certificate problem: "
)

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
	badCertificate // The cluster may serve there, so this says more than a node that waits to join it.
	withoutLeader
	withLeader
	serving
)

func (v nodeView) standing() standing {
	switch {
	case v.certificateProblem() != "":
		return badCertificate
	case v.err != nil:
		return noResponse
	case v.ClusterID == "" || isLeftOver(v.Cluster):
		return outsideCluster
	case v.Healthy:
		return serving
	case v.Leader != "":
		return withLeader
	}
	return withoutLeader
}

// certificateProblem returns a warning if this command has rejected the certificate at the address.
func (v nodeView) certificateProblem() string {
	if rejected, ok := errors.AsType[*tls.CertificateVerificationError](v.err); ok {
		return fmt.Sprintf("%sthis command rejects the API certificate at %s: %v", certificatePrefix, v.address, rejected.Err)
	}
	return ""
}

// certificateProblemOf returns the first rejected certificate that a status names, or "".
func certificateProblemOf(o client.Cluster) string {
	for _, w := range o.Warnings {
		if at := strings.Index(w, certificatePrefix); at >= 0 { // A node that waits to join says that first.
			return w[at:]
		}
	}
	return ""
}

// status returns the status of the first node that responds, unless another address speaks better for the cluster.
// A refusal is final, because it says what to correct, and the search could wait for a frozen node.
func (r *remote) status(ctx context.Context, api *client.Client) (client.Cluster, error) {
	best, others := r.firstView(ctx, api)
	if refusal := refusalOf(best.err); refusal != nil {
		return best.Cluster, explainUncheckedKey(*refusal)
	}
	if best.standing() == serving {
		return best.Cluster, nil
	}
	if someUntried := 1+len(others) < len(r.addresses()); someUntried {
		others = r.survey(ctx, searchTimeout, func(v nodeView) bool { return v.standing() == serving })
	}
	for _, v := range others {
		if v.standing() > best.standing() {
			best = v
			r.answer.body.Store(v.body) // for --json
		}
	}
	return best.Cluster, best.err
}

// firstView requests the status with the client's own failover. It also returns the failures that the client passed over.
func (r *remote) firstView(ctx context.Context, api *client.Client) (first nodeView, passedOver []nodeView) {
	failures := make(chan *client.Error, len(r.addresses()))
	r.failovers.Store(&failures)
	defer r.failovers.Store(nil)
	first.Cluster, first.err = api.Cluster(ctx)
	for len(failures) > 0 {
		passedOver = append(passedOver, nodeView{err: <-failures})
	}
	return first, passedOver
}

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

// addressWarnings returns the problems that the status o lacks, because only the command's other addresses show them.
func (r *remote) addressWarnings(ctx context.Context, o client.Cluster) []string {
	views := r.survey(ctx, splitTimeout, func(nodeView) bool { return false })
	warnings := compareClusters(views)
	for _, v := range views {
		waitsOutside := v.err == nil && v.ClusterID == "" && o.ClusterID != ""
		peerProblem := certificateProblemOf(v.Cluster)
		switch {
		case v.standing() == badCertificate:
			warnings = append(warnings, v.certificateProblem())
		case peerProblem != "" && certificateProblemOf(o) == "" && !slices.Contains(warnings, peerProblem):
			warnings = append(warnings, peerProblem)
		case waitsOutside:
			warnings = append(warnings, v.SeenBy+" at "+v.address+" is running, but has not joined this cluster: check its log, its --join addresses and its gossip keys")
		}
	}
	return warnings
}
