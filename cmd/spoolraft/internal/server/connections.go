package server

import (
	"github.com/spoolraft/spoolraft/httpapi"
	"github.com/spoolraft/spoolraft/internal/budget"
)

// These are the minimum and maximum number of file descriptors that are reserved for the log, snapshots
// and peer connections. The reserve is needed because a node exits if it runs out of descriptors for these
// purposes.
const (
	minOwnFiles = 80
	maxOwnFiles = 1000
)

// Client connections may use a quarter of the memory budget. What their requests take beyond that is counted
// separately.
const connectionsPart = 4

// Connections that have yet to authenticate get an eighth as many places again as the node can afford, so
// that a crowd of rejected clients does not displace the others behind the same proxy.
const (
	sparePart = 8
	maxSpare  = 4096
)

// connectionLimits returns the connection limit, and the number of spare connections beyond it. Together
// they fit the open file limit.
func connectionLimits(asked int, memory budget.Size, encrypted bool) (limit, spare int) {
	limit = connectionsAllowed(asked, memory, encrypted)
	spare = connectionsAllowed(sparePart*maxSpare, memory, encrypted) / sparePart
	if files, limited := openFiles(); limited {
		limit = connectionsWithin(limit+spare, files) - spare
	}
	return limit, spare
}

// connectionsAllowed returns the requested connection limit, lowered if necessary to fit the memory budget
// and the open file limit. A limit of 0 means unlimited.
func connectionsAllowed(asked int, memory budget.Size, encrypted bool) int {
	each := httpapi.ConnectionBytes(encrypted)
	if most := int(memory / connectionsPart / each); memory > 0 && (asked == 0 || most < asked) {
		asked = most
	}
	if files, limited := openFiles(); limited {
		return connectionsWithin(asked, files)
	}
	return asked
}

func connectionsWithin(asked int, files uint64) int {
	own := min(max(files/4, minOwnFiles), maxOwnFiles)
	most := max(files, own+files/4) - own // Even under a tiny file limit, clients get a quarter of the descriptors.
	if asked != 0 && uint64(asked) < most {
		return asked
	}
	return int(min(most, 1<<30))
}
