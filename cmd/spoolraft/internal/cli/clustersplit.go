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
	splitPrefix  = "split brain: " // begins the warning of the nodes, and that of the CLI
	splitTimeout = 2 * time.Second // how long a node may take to name its cluster
)

// splitOf returns the status's warning of a second cluster, or "" if it has none.
func splitOf(o client.Cluster) string {
	for _, w := range o.Warnings {
		if strings.HasPrefix(w, splitPrefix) {
			return w
		}
	}
	return ""
}

// compareClusters returns a warning if different clusters answer at the command's addresses. The nodes cannot
// notice that if they do not reach each other.
func (r *remote) compareClusters(ctx context.Context) (warnings []string) {
	addresses := r.addresses()
	if len(addresses) < 2 {
		return nil
	}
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
		if o.ClusterID != "" {
			at[o.ClusterID] = append(at[o.ClusterID], addresses[i])
		}
	}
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
