package cli

import (
	"maps"
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/internal/statustext"
)

// splitOf returns the status's warning of a second cluster, or "" if it has none.
func splitOf(o client.Cluster) string { return warningOf(o, statustext.SplitBrain) }

// otherDataWaits reports whether the cluster has met nodes of another one that do not serve.
func otherDataWaits(o client.Cluster) bool { return warningOf(o, statustext.OtherDataWaits) != "" }

// isLeftOver reports whether the status comes from a node whose cluster has been replaced, and cannot serve.
func isLeftOver(o client.Cluster) bool { return warningOf(o, statustext.LeftOver) != "" }

func warningOf(o client.Cluster, prefix string) string {
	for _, w := range o.Warnings {
		if strings.HasPrefix(w, prefix) {
			return w
		}
	}
	return ""
}

// compareClusters returns a warning if different clusters answer at the command's addresses. The nodes cannot
// notice that if they do not reach each other.
func compareClusters(views []nodeView) (warnings []string) {
	at := make(map[string][]string)
	for _, v := range views {
		if v.standing() >= withoutLeader {
			at[v.ClusterID] = append(at[v.ClusterID], v.address)
		}
	}
	if len(at) < 2 {
		return nil
	}
	var texts []string
	for _, id := range slices.Sorted(maps.Keys(at)) {
		texts = append(texts, "the cluster "+id+" answers at "+strings.Join(at[id], ", "))
	}
	return []string{statustext.SplitBrain + strings.Join(texts, ", but ") + ". A retried send can be stored in each. " + storage.SaveFirst +
		"Correct the addresses, or stop and reset the nodes of all clusters but one"}
}
