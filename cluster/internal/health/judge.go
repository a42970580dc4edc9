package health

import (
	"fmt"
	"slices"
	"time"

	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/internal/warning"
)

// Voter is what the judging node knows about one voter.
type Voter struct {
	Report
	ID        member.ID
	Leads     bool
	Reachable bool
	Well      bool   // The voter is reachable, keeps up with the log and has disk space.
	Last      uint64 // the index of the last entry in its log
	Obstacle  string // the voter's own reason why it cannot store entries, if it has one

	Committed, Applied uint64
	Unfit              bool // The voter has a problem that another leader would not solve.
}

// Voters are all voters of a cluster.
type Voters []Voter

// These are the values of [Fault.Kind]. They appear as a label of a metric.
const (
	writesStalled = warning.WritesStalled
	diskSlow      = warning.DiskSlow
	linkDown      = warning.LinkDown
	linkSlow      = warning.LinkSlow
)

// Fault is a problem of one voter, or of the link from that voter to a peer.
type Fault struct {
	Kind         string
	Member, Peer member.ID
	Text         string // describes the problem and its remedy to an operator
	Rejected     bool   // whether a rejected certificate is the cause
}

// WarningKind returns the kind of the fault's warning.
func (f Fault) WarningKind() string {
	if f.Rejected {
		return warning.CertificateRejected
	}
	return f.Kind
}

// Verdict is the health of a cluster.
type Verdict struct {
	Healthy bool // whether writes work
	Well    int
	MayFail int
	Faults  []Fault
	// Lacking lists the followers that are reachable, but have not stored what a stalled leader waits for. They
	// do not count as well.
	Lacking []member.ID
}

// Judge returns the health of the cluster. The parameter led is true if a leader is serving.
func (vs Voters) Judge(led bool) (verdict Verdict) {
	leader := vs.leader()
	if leader.Stalled > 0 {
		lacking := vs.where(func(v Voter) bool { return v.Reachable && !v.Leads && (v.Last < leader.Last || v.Obstacle != "") })
		for _, v := range lacking {
			verdict.Lacking = append(verdict.Lacking, v.ID)
		}
		verdict.Faults = []Fault{stall(leader, lacking)}
	}
	verdict.Faults = slices.Concat(verdict.Faults, vs.slowDisks(), vs.linkFaults())
	working := vs.where(func(v Voter) bool { return v.Well && !slices.Contains(verdict.Lacking, v.ID) })
	// A voter that could not restart still helps to commit.
	well := working.where(func(v Voter) bool { return len(v.Damaged) == 0 })
	verdict.Well = len(well)
	writes := led && !leader.Preparing && leader.Stalled == 0
	verdict.Healthy = writes && len(working.withLinkAtLeast(leader, down)) >= vs.quorum() && !vs.InTheWay(leader.ID)
	if verdict.Healthy {
		// A voter that cannot store entries may keep up through snapshots, but it cannot help to commit.
		dependable := well.where(func(v Voter) bool { return !v.exceedsLimit() && (v.Obstacle == "" || v.Last >= leader.Last) })
		verdict.MayFail = max(dependable.fullyLinked()-vs.quorum(), 0)
	}
	return verdict
}

func stall(leader Voter, lacking Voters) Fault {
	name := leader.ID.Node()
	text := "writes are stalled at the leader " + name
	for _, v := range lacking {
		if v.Obstacle != "" {
			text += fmt.Sprintf(". %s reports that %s", v.ID.Node(), v.Obstacle)
		} else if leader.rejection(v) != "" {
			text += fmt.Sprintf(". %s lacks its entries because of a certificate problem", v.ID.Node())
		} else {
			text += fmt.Sprintf(". %s lacks its entries: check that the link from %s to %[1]s carries large packets and 10 Mbit/s", v.ID.Node(), name)
		}
	}
	if len(lacking) == 0 {
		text += ": check its disk, CPU and network"
	}
	return Fault{Kind: writesStalled, Member: leader.ID, Text: text}
}

func (vs Voters) slowDisks() (faults []Fault) {
	for _, v := range vs {
		var than string
		switch {
		case v.exceedsLimit():
			than = "more than the supported " + maxFsync.String()
		case len(vs.where(func(other Voter) bool { return v.FarSlowerThan(other.Report) })) >= vs.quorum():
			than = "far more than on the other voters"
		default:
			continue
		}
		faults = append(faults, Fault{Kind: diskSlow, Member: v.ID, Text: fmt.Sprintf(
			"the disk of %s takes %v for an fsync, which is %s: check the disk, or replace the node", v.ID.Node(), v.FsyncLow.Round(10*time.Millisecond), than)})
	}
	return faults
}

func (vs Voters) quorum() int { return len(vs)/2 + 1 }

// leader returns the zero value if no leader is known.
func (vs Voters) leader() Voter {
	if i := slices.IndexFunc(vs, func(v Voter) bool { return v.Leads }); i >= 0 {
		return vs[i]
	}
	return Voter{}
}

func (vs Voters) where(match func(Voter) bool) Voters {
	return slices.DeleteFunc(slices.Clone(vs), func(v Voter) bool { return !match(v) })
}
