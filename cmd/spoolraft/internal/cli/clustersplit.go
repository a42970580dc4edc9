package cli

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cluster/storage"
)

const (
	waitsPrefix    = "restored, recovered or left-over data waits"
	leftOverPrefix = "this node is left over"
	splitPrefix    = "split brain: " // begins the warning of the nodes, and that of the CLI
	splitTimeout   = 2 * time.Second // how long a node may take to name its cluster
)

// splitOf returns the status's warning of a second cluster, or "" if it has none.
func splitOf(o client.Cluster) string { return warningOf(o, splitPrefix) }

// otherDataWaits reports whether the cluster has met nodes of another one that do not serve.
func otherDataWaits(o client.Cluster) bool { return warningOf(o, waitsPrefix) != "" }

// isLeftOver reports whether the status comes from a node whose cluster has been replaced, and cannot serve.
func isLeftOver(o client.Cluster) bool { return warningOf(o, leftOverPrefix) != "" }

func warningOf(o client.Cluster, prefix string) string {
	for _, w := range o.Warnings {
		if strings.HasPrefix(w, prefix) {
			return w
		}
	}
	return ""
}

// status returns the status of the first node that responds. It prefers any cluster to a node that is left over.
func (r *remote) status(ctx context.Context, api *client.Client) (client.Cluster, error) {
	o, err := api.Cluster(ctx)
	if err != nil || !isLeftOver(o) {
		return o, err
	}
	at := r.addressesByCluster(ctx)
	if len(at) == 0 {
		return o, nil
	}
	if api, err = r.clientOf(at[slices.Min(slices.Collect(maps.Keys(at)))]); err != nil {
		return o, err
	}
	return api.Cluster(ctx)
}

// addressesByCluster asks the node at each of the command's addresses for its cluster. It omits nodes that are left over.
func (r *remote) addressesByCluster(ctx context.Context) map[string][]string {
	addresses := r.addresses()
	ctx, cancel := context.WithTimeout(ctx, splitTimeout)
	defer cancel()
	apart := &remote{key: r.key, timeout: r.timeout, answer: responseRecorder{trusting: r.answer.trusting}} // r keeps its response for --json.
	statuses := make([]client.Cluster, len(addresses))
	var requests sync.WaitGroup
	for i, address := range addresses {
		if api, err := apart.clientOf([]string{address}); err == nil {
			requests.Go(func() { statuses[i], _ = api.Cluster(ctx) }) // A node that does not respond names no cluster.
		}
	}
	requests.Wait()
	at := make(map[string][]string)
	for i, o := range statuses {
		if o.ClusterID != "" && !isLeftOver(o) {
			at[o.ClusterID] = append(at[o.ClusterID], addresses[i])
		}
	}
	return at
}

// compareClusters returns a warning if different clusters answer at the command's addresses. The nodes cannot
// notice that if they do not reach each other.
func (r *remote) compareClusters(ctx context.Context) (warnings []string) {
	if len(r.addresses()) < 2 {
		return nil
	}
	at := r.addressesByCluster(ctx)
	if len(at) < 2 {
		return nil
	}
	var texts []string
	for _, id := range slices.Sorted(maps.Keys(at)) {
		texts = append(texts, "the cluster "+id+" answers at "+strings.Join(at[id], ", "))
	}
	return []string{splitPrefix + strings.Join(texts, ", but ") + ". A retried send can be stored in each. " + storage.SaveFirst +
		"Correct the addresses, or stop and reset the nodes of all clusters but one"}
}
