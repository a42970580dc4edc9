package httpapi

import (
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/channel/host"
	"github.com/spoolraft/spoolraft/internal/nearmiss"
)

// This file refuses the headers that a client meant for us, and that would have no effect. Ignoring one could drop a
// deduplication key. A node therefore also refuses the headers of a later release, which must put its hints into Prefer.

// reservedPrefix begins the names that only the API may use.
const reservedPrefix = "Spooler-"

// takenByAll marks the headers that our clients and channels add without regard to the operation.
const takenByAll headerSet = 0

// requestHeaders says for each of our request headers which operations accept it.
var requestHeaders = map[string]headerSet{
	headerDelay:          takesDelay,
	headerDedupString:    takesDedup,
	headerDedupHash:      takesDedup,
	headerLease:          takesLease,
	headerHandle:         takesHandle,
	headerQueue:          takesTarget,
	headerTopic:          takesTarget,
	headerAttributes:     takesEnvelope,
	headerGroup:          takesEnvelope,
	headerTenant:         takesEnvelope,
	headerReason:         takesReason,
	headerDeliverAt:      takesDeliverAt,
	headerPriority:       takesPriority,
	headerIdempotencyKey: takesIdempotencyKey,

	headerCall:           takenByAll,
	headerWaited:         takenByAll,
	headerAhead:          takenByAll,
	headerBackupInterval: takenByAll,
	host.MarkHeader:      takenByAll,
}

var requestHeaderNames = nearmiss.Names(slices.Sorted(maps.Keys(requestHeaders))...)

var prefixNames = nearmiss.Names("Spooler", "Spoolraft")

// has reports whether an operation with this set accepts a header, whose name is in canonical form.
func (takes headerSet) has(name string) bool {
	needs, isOurs := requestHeaders[name]
	return isOurs && takes&needs == needs
}

// rejectUnknownHeaders names the alphabetically first header that it rejects, so that the response does not depend on map order.
func (c *request) rejectUnknownHeaders() *problem {
	unknown := ""
	for name := range c.r.Header {
		isUnknown := !isRoutine(name) && !c.op.headers.has(name) && c.isMeantForUs(name)
		if isUnknown && (unknown == "" || name < unknown) {
			unknown = name
		}
	}
	if unknown == "" {
		return nil
	}
	advice := "Remove the header or correct its name."
	if likely := c.op.headers.likely(unknown); len(likely) > 0 {
		advice = "The right name is " + strings.Join(likely, " or ") + "."
	}
	return &problem{status: 400, kind: "unknown_header", details: map[string]any{"header": unknown},
		message: "This request does not accept the header " + unknown + ", so nothing was changed. " + advice}
}

// isRoutine spares the headers of nearly every request the search for a near miss, which takes a microsecond for each.
func isRoutine(name string) bool {
	switch name {
	case "Authorization", "Content-Length", "Content-Type", "Accept", "Accept-Encoding", "User-Agent", "Connection", "Prefer", "Traceparent":
		return true
	}
	return false
}

func (c *request) isMeantForUs(name string) bool {
	if meant := meantHeader(name); meant != "" {
		return meant != headerIdempotencyKey || c.op.headers.has(meant) // Gateways add that standard header to any request.
	}
	isDelivery := c.maxBodyBytes > 0 // A channel may read a header that its owner has named after the product.
	return strings.HasPrefix(name, reservedPrefix) || beginsLikeOurs(name) && !isDelivery
}

func beginsLikeOurs(name string) bool {
	name = strings.TrimPrefix(name, "X-")
	first := name[:max(0, strings.IndexAny(name, "-_"))]
	return nearmiss.Meant(first, prefixNames) != ""
}

func meantHeader(name string) string {
	return nearmiss.Meant(strings.TrimPrefix(name, "X-"), requestHeaderNames)
}

// likely returns the accepted header that an unknown name nearly misses. If there is none, it returns those that have the word
// after the prefix, as Spooler-Dedup-String does for Spooler-Dedup-Key.
func (takes headerSet) likely(unknown string) (names []string) {
	if meant := meantHeader(unknown); meant != "" {
		names = []string{meant}
	} else {
		_, rest, _ := strings.Cut(strings.ReplaceAll(strings.TrimPrefix(unknown, "X-"), "_", "-"), "-")
		word, _, _ := strings.Cut(http.CanonicalHeaderKey(rest), "-")
		for _, name := range requestHeaderNames {
			if slices.Contains(strings.Split(name.Text, "-"), word) {
				names = append(names, name.Text)
			}
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return !takes.has(name) })
}
