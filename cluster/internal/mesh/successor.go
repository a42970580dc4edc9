package mesh

import (
	"errors"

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
