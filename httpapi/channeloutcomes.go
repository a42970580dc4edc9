package httpapi

import (
	"net/http"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/channel/host"
	"github.com/spoolraft/spoolraft/httpapi/internal/format"
)

// outcomesJSON is the JSON form of [host.Outcomes].
type outcomesJSON struct {
	Counts         map[string]uint64 `json:"counts"`
	RejectedInARow uint64            `json:"rejectedInARow"`
	Rejections     []rejectionJSON   `json:"rejections"`
}

type rejectionJSON struct {
	At    string `json:"at"`
	Kind  string `json:"kind"`
	Cause string `json:"cause"`
}

// outcomesOf returns nil for a channel that has had no delivery.
func outcomesOf(o host.Outcomes) *outcomesJSON {
	if len(o.Counts) == 0 {
		return nil
	}
	out := &outcomesJSON{o.Counts, o.RejectedInARow, make([]rejectionJSON, len(o.Rejections))}
	for i, r := range o.Rejections {
		out.Rejections[i] = rejectionJSON{format.Time(r.At.UnixMilli()), r.Kind, r.Cause}
	}
	return out
}

// Refusal describes a delivery's failed check for the channel's status.
func (p *problem) Refusal() *channel.Refusal {
	r := &channel.Refusal{Status: p.status, Kind: p.label(), Message: p.message}
	if mayQuoteRequest := p.status == http.StatusBadRequest; mayQuoteRequest {
		r.Message = "The request has an unknown query parameter, an unknown Spooler header or an incomplete body"
	}
	return r
}
