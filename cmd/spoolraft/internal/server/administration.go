package server

import (
	"context"
	"errors"
	"time"

	"github.com/spoolraft/spoolraft/channel/host"
	"github.com/spoolraft/spoolraft/cluster"
	"github.com/spoolraft/spoolraft/httpapi"
	"github.com/spoolraft/spoolraft/internal/warning"
)

// administration adapts a node to the interface that the API's cluster routes use.
type administration struct {
	*cluster.Node
	channels *host.Host
	backup   *lastBackup // nil for a development node
}

// Overview implements httpapi.Cluster.
func (a administration) Overview(ctx context.Context) httpapi.ClusterOverview {
	o := a.Node.Overview(ctx)
	out := httpapi.ClusterOverview{
		ClusterID: o.ClusterID, Term: o.Term, Leader: o.Leader, SeenBy: o.SeenBy, Voters: o.Voters, Well: o.Well,
		Healthy: o.Healthy, MayFail: o.MayFail, Nodes: make([]httpapi.ClusterNode, len(o.Members)),
	}
	for i, m := range o.Members {
		out.Nodes[i] = httpapi.ClusterNode(m)
	}
	var w warning.List
	w.Append(o.List)
	w.Append(fileWarnings(a.Notes()))
	w.Add(warning.KafkaGroupShared, a.channels.SharedGroups()...)
	if a.backup != nil {
		now := time.Now()
		last := a.backup.latest(decodeReports(a.Notes()), now)
		out.BackupAgeMs = last.ageMs(now)
		w.Add(warning.BackupLate, last.warnings(now)...)
	}
	out.Warnings = w.Warnings
	out.WarningDetails = w.Details()
	return out
}

// ConfirmBackup implements httpapi.Cluster.
func (a administration) ConfirmBackup(interval time.Duration) {
	if a.backup != nil {
		a.backup.confirm(decodeReports(a.Notes()), time.Now(), interval)
	}
}

// Remove implements httpapi.Cluster.
func (a administration) Remove(ctx context.Context, node, instance string) error {
	return refused(a.Node.Remove(ctx, node, instance))
}

// Transfer implements httpapi.Cluster.
func (a administration) Transfer(ctx context.Context, to string) (string, error) {
	leader, err := a.Node.Transfer(ctx, to)
	return leader, refused(err)
}

// refused converts a cluster.Refusal to the API's error type. It returns other errors
// unchanged.
func refused(err error) error {
	if r, ok := errors.AsType[*cluster.Refusal](err); ok {
		return &httpapi.ClusterRefusal{Kind: string(r.Reason), Node: r.Node, Message: r.Text}
	}
	return err
}
