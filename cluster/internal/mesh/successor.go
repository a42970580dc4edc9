package mesh

import (
	"errors"
	"slices"

	"github.com/spoolraft/spoolraft/cluster/member"
)

// ErrNoSuccessor is the error of a leadership transfer for which no voter is eligible.
var ErrNoSuccessor = errors.New("no other voter can take over")

// Eligibility says whether a reachable voter may become the next leader.
type Eligibility func(member.ID, View) bool

// AnyVoter accepts every voter.
func AnyVoter(member.ID, View) bool { return true }

// UpToDate reports whether a voter keeps up with the log and has the payloads of all its messages.
func UpToDate(_ member.ID, v View) bool { return !v.Lags() && v.MissingBytes == 0 }

// HasDiskSpace accepts a voter whose disk is not full.
func HasDiskSpace(_ member.ID, v View) bool { return !v.Full }

// OneOf accepts the given voters.
func OneOf(ids ...member.ID) Eligibility {
	return func(id member.ID, _ View) bool { return slices.Contains(ids, id) }
}

// Fitter reports whether a follower would be a better leader than another. Transfers and failovers both rank
// the voters in this way, and then by the length of their logs.
func (v *Status) Fitter(than *Status) bool {
	switch {
	case v.canWrite() != than.canWrite():
		return v.canWrite()
	case v.MissingBytes != than.MissingBytes:
		return v.MissingBytes < than.MissingBytes // A leader must fetch a missing payload before it can deliver it.
	}
	return than.Health.FarSlowerThan(v.Health)
}

// canWrite applies to a follower, which reports that it is preparing only if it cannot write to its log.
func (v *Status) canWrite() bool { return !v.Full && !v.Health.Preparing }
