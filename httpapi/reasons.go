package httpapi

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/spoolraft/spoolraft/fsm"
)

const maxRankedReasons = 20

type reasonJSON struct {
	Reason   string `json:"reason"`
	Messages uint64 `json:"messages"`
}

type reasonsJSON struct {
	Items    []reasonJSON `json:"items"`
	Messages uint64       `json:"messages"`
	Partial  bool         `json:"partial,omitempty"`
	AsOf     string       `json:"asOf"`
}

func listReasons(c *request) *problem {
	result, p := c.readReasons(c.query.state, c.query.tenant, c.query.reason)
	if p != nil {
		return p
	}
	out := reasonsJSON{Items: []reasonJSON{}, Messages: result.Reasons.Messages, Partial: result.More, AsOf: formatPoint(result.Reasons.AsOf)}
	for _, r := range result.Reasons.Ranked {
		out.Items = append(out.Items, reasonJSON{r.Pattern, r.Messages})
	}
	c.respondJSON(http.StatusOK, out)
	return nil
}

func (c *request) readReasons(state fsm.MessageState, tenant string, filter fsm.ReasonFilter) (fsm.QueryResult, *problem) {
	return c.read(fsm.Query{Kind: fsm.QueryReasons, Queue: c.queue, State: state, Tenant: tenant, ByReason: filter, Limit: maxRankedReasons, Scan: true})
}

// setReason stores one of the two filters of reasons. An empty one is a mistake, because it would select every message.
func setReason(to *fsm.ReasonFilter, text string, partial bool) error {
	filter := fsm.ReasonFilter{Text: text, Partial: partial}
	switch {
	case to.Text != "":
		return errors.New("is a second filter of reasons: give either reason or reasonContains")
	case text == "" || !filter.Valid():
		return fmt.Errorf("must be a text of up to %d bytes that is not blank", fsm.MaxReasonFilterBytes)
	}
	*to = filter
	return nil
}
