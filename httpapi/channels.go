package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"unicode/utf8"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/channel/host"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/format"
	"github.com/spoolraft/spoolraft/httpapi/internal/input"
)

// Channels is the part of a node that runs channels. A channel runs a short workflow for each incoming
// event, which is called a delivery.
type Channels interface {
	// Deliver passes a delivery to a channel. The error is a *channel.Refusal, or an error from one of the
	// callbacks in d.
	Deliver(ctx context.Context, name string, d *channel.Delivery) ([]byte, error)
	// Replay passes the dead-lettered records of a channel's Kafka topics through that channel again. The
	// error is a *channel.Refusal, or host.ErrNoTopic.
	Replay(ctx context.Context, name string) (channel.Replayed, error)
	// Status returns the status of a channel on this node. It reports false if this node does
	// not know the channel.
	Status(name string) (host.Status, bool)
	// Outcomes describes the deliveries to a channel on this node.
	Outcomes(name string) host.Outcomes
	// Quarantined returns the channels that this node does not run, with the reasons.
	Quarantined() map[string]string
	// Degraded returns the channels whose store of deduplication keys is failing. For each channel, it
	// describes how the failure affects the channel's deliveries.
	Degraded() map[string]string
	// OwnCall reports whether to reject a request because one of this cluster's own channels sent it. mark is
	// the value of the header by which channels identify their requests.
	OwnCall(mark string) bool
	// Check validates a configuration that is about to be stored. The error is a
	// *channel.ConfigError or an fsm.ErrNotApplied.
	Check(name string, config *channel.Config) error
	// CheckConnector is like Check, for a connector.
	CheckConnector(name string, connector *channel.Connector) error
	// Await waits briefly until this node has loaded the given version of a channel.
	Await(name string, version uint64)
}

// documentJSON is the JSON form of a channel or a connector. For a channel, it reports the state on the
// node that responds.
type documentJSON struct {
	Name      string          `json:"name"`
	Version   uint64          `json:"version"`
	ChangedAt string          `json:"changedAt"`
	State     string          `json:"state,omitempty"`
	Reason    string          `json:"reason,omitempty"`
	Config    json.RawMessage `json:"config"`

	RejectedInARow uint64 `json:"rejectedInARow,omitempty"`
}

type channelStatusJSON struct {
	Name     string      `json:"name"`
	State    string      `json:"state"`
	Reason   string      `json:"reason,omitempty"`
	Detail   string      `json:"detail,omitempty"`
	Warning  string      `json:"warning,omitempty"`
	Since    string      `json:"since"`
	Store    string      `json:"store,omitempty"` // where the channel keeps its deduplication keys
	Claims   *claimsJSON `json:"claims,omitempty"`
	KafkaLag *int64      `json:"kafkaLag,omitempty"`
	Kafka    *kafkaJSON  `json:"kafka,omitempty"`

	Outcomes *outcomesJSON `json:"outcomes,omitempty"`
}

// claimsJSON counts the deduplication keys that the cluster itself stores for a channel. A delivery claims
// (locks) its key while it runs. The claim is settled if the delivery succeeds, is released if the
// delivery fails, and lapses if neither happens in time.
type claimsJSON struct {
	Open          uint64 `json:"open"`
	Settled       uint64 `json:"settled"`
	ClaimedTotal  uint64 `json:"claimedTotal"`
	SettledTotal  uint64 `json:"settledTotal"`
	ReleasedTotal uint64 `json:"releasedTotal"`
	LapsedTotal   uint64 `json:"lapsedTotal"`
}

// readDocumentName checks the name of a channel or a connector in the path.
func (c *request) readDocumentName() *problem {
	if c.s.channels == nil {
		return problemPathNotFound
	}
	for _, name := range c.ec.ParamValues() {
		var p *problem
		if c.document, p = c.readName(documentWords[c.op.documentKind], name); p != nil {
			return p
		}
	}
	return nil
}

// checkDocument validates the channel or connector configuration in the request body, and returns it as
// compact JSON.
func (c *request) checkDocument() (string, *problem) {
	body := input.TrimByteOrderMark(c.payload)
	if !utf8.ValidString(body) {
		return "", problemOfInput(input.NotJSON(body))
	}
	var err error
	if c.op.documentKind == fsm.ConnectorDocument {
		var connector *channel.Connector
		connector, err = channel.ParseConnector([]byte(body))
		if err == nil {
			err = c.s.channels.CheckConnector(c.document, connector)
		}
	} else {
		var config *channel.Config
		config, err = channel.Parse([]byte(body))
		if err == nil && config.Deduplication != nil && strings.HasPrefix(config.Deduplication.Header, reservedPrefix) {
			err = &channel.ConfigError{Path: "$.deduplication.header", What: "must not start with " + reservedPrefix + ", which is reserved for the queue API"}
		}
		if err == nil {
			err = c.s.channels.Check(c.document, config)
		}
	}
	if wrong, ok := errors.AsType[*channel.ConfigError](err); ok {
		return "", problemInvalidConfig(wrong)
	}
	if errors.Is(err, fsm.ErrNotApplied) || errors.Is(err, fsm.ErrClosed) {
		return "", unavailable(err)
	}
	var b bytes.Buffer
	if json.Compact(&b, []byte(body)) != nil {
		return "", problemOfInput(input.NotJSON(body))
	}
	return b.String(), nil
}

func putDocument(c *request) *problem {
	text, p := c.checkDocument()
	if p != nil {
		return p
	}
	result, p := c.do(&fsm.Command{Op: fsm.OpPutDocument, Kind: c.op.documentKind, Name: c.document, Payload: text})
	if p != nil {
		return p
	}
	if c.op.documentKind == fsm.ChannelDocument {
		c.awaitSpread() // This comes first, because its read makes the leader tell this node of the commit.
		c.s.channels.Await(c.document, result.Version)
	}
	if getDocument(c) != nil {
		// The change was applied, but reading it back failed. Do not send the read's own error response, because
		// it would tell the client that nothing was changed.
		return problemUnconfirmed
	}
	return nil
}

func deleteDocument(c *request) *problem {
	if _, p := c.do(&fsm.Command{Op: fsm.OpDeleteDocument, Kind: c.op.documentKind, Name: c.document}); p != nil {
		return p
	}
	if c.op.documentKind == fsm.ChannelDocument {
		c.awaitSpread()
	}
	c.respond(http.StatusNoContent)
	return nil
}

func getDocument(c *request) *problem {
	result, p := c.read(fsm.Query{Kind: fsm.QueryDocument, Document: c.op.documentKind, Name: c.document})
	if p != nil {
		return p
	}
	c.respondJSON(http.StatusOK, c.documentOf(&result.Documents[0]))
	return nil
}

func listDocuments(c *request) *problem {
	return respondInParts(c, func(after string, limit int) (page[documentJSON], *problem) {
		result, p := c.read(fsm.Query{Kind: fsm.QueryDocuments, Document: c.op.documentKind, Limit: limit, After: after, MaxBytes: partBytes})
		return pageOf(result.Documents, result.More, c.documentOf, func(d *fsm.DocumentInfo) string { return d.Name }), p
	})
}

func (c *request) documentOf(d *fsm.DocumentInfo) documentJSON {
	out := documentJSON{Name: d.Name, Version: d.Version, ChangedAt: format.Time(d.ChangedAtMs), Config: json.RawMessage(d.Document)}
	if c.op.documentKind == fsm.ChannelDocument {
		out.State = host.StateLoading
		if s, ok := c.s.channels.Status(d.Name); ok {
			out.State, out.Reason = s.State, s.Reason
			out.RejectedInARow = c.s.channels.Outcomes(d.Name).RejectedInARow
		}
	}
	return out
}

func channelStatus(c *request) *problem {
	s, ok := c.s.channels.Status(c.document)
	if !ok {
		return problemOfDocument(fsm.CodeDocumentNotFound, c.op.documentKind, 0)
	}
	out := channelStatusJSON{Name: c.document, State: s.State, Reason: s.Reason, Detail: s.Detail, Warning: s.Warning, Since: format.Time(s.Since.UnixMilli()), Store: s.Store}
	out.Outcomes = outcomesOf(c.s.channels.Outcomes(c.document))
	if s.Store == channel.BackendRaft {
		t := &s.Claims.Totals
		out.Claims = &claimsJSON{s.Claims.Open, s.Claims.Settled, t.Claimed, t.Settled, t.Released, t.Lapsed}
	}
	if s.Kafka != nil {
		out.KafkaLag, out.Kafka = knownLag(s.Kafka.Lag), kafkaOf(s.Kafka)
	}
	c.respondJSON(http.StatusOK, out)
	return nil
}
