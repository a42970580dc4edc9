package fsm_test

import (
	"strings"

	"pgregory.net/rapid"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/fsm/model"
)

var (
	documentNames = []string{"in", "out"}
	owners        = []fsm.Owner{{1}, {2}, {3}}
)

// channelOp draws an operation on documents (stored configurations, such as channels), on a channel's
// claims of deduplication keys, or on its marks (read positions). If no channel exists, it usually creates
// a document.
func (a *author) channelOp(t *rapid.T) fsm.Op {
	channels := fsm.Query{Kind: fsm.QueryDocuments, Document: fsm.ChannelDocument, Limit: 2}
	if len(a.preview.Read(channels).Documents) == 0 && !seldom(t, "no channel", 4) {
		return fsm.OpPutDocument
	}
	if oneOf(t, "marks", true, false, false) {
		return oneOf(t, "mark op", fsm.OpMoveMark, fsm.OpMarkAndSend, fsm.OpMarkAndSend, fsm.OpMarkAndSend)
	}
	return oneOf(t, "channel op",
		fsm.OpClaim, fsm.OpClaim, fsm.OpClaim, fsm.OpClaim, fsm.OpClaimAndSend, fsm.OpClaimAndSend,
		fsm.OpSettleClaim, fsm.OpSettleClaim, fsm.OpReleaseClaim, fsm.OpPutDocument, fsm.OpDeleteDocument,
	)
}

// channelCommand fills in the fields of a command that changes a document (such as a channel's
// configuration), a claim on a channel's deduplication key, or a channel's stored read position.
func (a *author) channelCommand(t *rapid.T, c fsm.Command) fsm.Command {
	if c.Op != fsm.OpClaimAndSend && c.Op != fsm.OpMarkAndSend {
		c.Spool = ""
	}
	c.Name = oneOf(t, "name", "in", "in", "in", "out")
	if seldom(t, "odd name", 40) {
		c.Name = oneOf(t, "odd", "", "no spaces")
	}
	if c.Op == fsm.OpPutDocument || c.Op == fsm.OpDeleteDocument {
		c.Kind = oneOf(t, "kind", fsm.ChannelDocument, fsm.ChannelDocument, fsm.ChannelDocument, fsm.ConnectorDocument, fsm.APIKeyDocument, fsm.KeyStoresDocument, fsm.DeclarationsDocument)
		if seldom(t, "odd kind", 40) {
			c.Kind = oneOf[fsm.DocumentKind](t, "odd", 0, 7)
		}
		c.Version = oneOf[uint64](t, "version", 0, 0, 0, 1, 2, 3)
		if c.Op == fsm.OpPutDocument {
			c.Payload = oneOf(t, "document", "", "{}", "{}", `{"a":1}`)
			if c.Kind == fsm.APIKeyDocument {
				c.Payload = keyText(oneOf(t, "scopes", `"send"`, `"send","read"`, ""), oneOf(t, "spools", `"other"`, `"default","other"`, `"default"`))
			}
			if seldom(t, "large", 60) {
				c.Payload = strings.Repeat("d", oneOf(t, "size", fsm.MaxDocumentBytes, fsm.MaxDocumentBytes+1))
			}
		}
		return c
	}
	if c.Op == fsm.OpMoveMark || c.Op == fsm.OpMarkAndSend {
		a.markFields(t, &c)
	}
	if c.Op == fsm.OpMoveMark || c.Op == fsm.OpMarkAndSend && oneOf(t, "keyless", true, false) {
		return c
	}
	c.Key, c.Owner = oneOf(t, "key", keys...), oneOf(t, "owner", owners...)
	if c.Op != fsm.OpReleaseClaim {
		c.WindowSeconds = oneOf[uint32](t, "window", 1, 3, 3, 10, fsm.MaxClaimWindowSeconds)
	}
	if c.Op == fsm.OpSettleClaim && seldom(t, "settled as another", 4) {
		c.SettledAs = oneOf(t, "settled as", owners...)
	}
	if c.Op == fsm.OpClaim {
		c.LapseMs = oneOf[uint32](t, "lapse", 1, 500, 2_000, 2_000, 5_000, fsm.MaxClaimLapseMs)
	}
	if c.Op == fsm.OpClaim || c.Op == fsm.OpClaimAndSend || c.Op == fsm.OpMarkAndSend {
		c.MaxKeys = oneOf[uint32](t, "max keys", 1, 2, 3, 1_000, 1_000)
	}
	if c.Op == fsm.OpClaimAndSend {
		c.StoresVersion = oneOf[uint64](t, "stores version", 0, 0, 0, 0, 1, 1000)
		c.Queue, c.DelaySeconds, c.Payload, c.Trace = queueName(t), delay(t), oneOf(t, "payload", "", "x", "yy", repetitive), traceContext(t)
	}
	if seldom(t, "odd bound", 40) {
		breakClaimBound(t, &c)
	}
	return c
}

// markFields fills in the fields of a command that advances a mark, which is a channel's stored read
// position in a source such as a Kafka partition. The fields usually name the source's current reader, and
// an offset at or near that position.
func (a *author) markFields(t *rapid.T, c *fsm.Command) {
	c.Source = oneOf(t, "source", keys[:2]...)
	generation, next := a.preview.Mark(c.Name, c.Source)
	if c.Op == fsm.OpMarkAndSend {
		c.Queue, c.DelaySeconds, c.Payload, c.Trace = queueName(t), delay(t), oneOf(t, "payload", "", "x", "yy", repetitive), traceContext(t)
	} else if generation == 0 || oneOf(t, "take over", true, false) {
		return
	}
	c.Generation = generation
	if seldom(t, "another generation", 8) {
		c.Generation += oneOf[uint64](t, "generation", 1, ^uint64(0))
	}
	c.After = next
	if seldom(t, "beside the mark", 8) {
		c.After += oneOf[uint64](t, "after", 1, ^uint64(0))
	}
	c.Offset = c.After + oneOf[uint64](t, "offset", 0, 0, 0, 1, 5, ^uint64(0))
	if seldom(t, "odd offset", 60) {
		c.Offset = 1 << 63
	}
}

// breakClaimBound takes a command that claims one of a channel's deduplication keys, and sets one of its
// fields to a value outside the valid range.
func breakClaimBound(t *rapid.T, c *fsm.Command) {
	switch {
	case c.LapseMs != 0 && oneOf(t, "odd lapse", true, false):
		c.LapseMs = oneOf[uint32](t, "odd", 0, fsm.MaxClaimLapseMs+1)
	case c.MaxKeys != 0 && oneOf(t, "no keys", true, false):
		c.MaxKeys = 0
	case c.WindowSeconds != 0:
		c.WindowSeconds = oneOf[uint32](t, "odd", 0, fsm.MaxClaimWindowSeconds+1)
	}
}

// documentListings returns the queries that list the stored channel configurations, connectors and API
// keys. The listing of a channel includes the statistics of its claims on deduplication keys.
func documentListings() []fsm.Query {
	return []fsm.Query{
		{Kind: fsm.QueryDocuments, Document: fsm.ChannelDocument, Limit: 10},
		{Kind: fsm.QueryDocuments, Document: fsm.ChannelDocument, Limit: 1},
		{Kind: fsm.QueryDocuments, Document: fsm.ChannelDocument, Limit: 1, After: "in"},
		{Kind: fsm.QueryDocuments, Document: fsm.ConnectorDocument, Limit: 10},
		{Kind: fsm.QueryDocuments, Document: fsm.ConnectorDocument, Limit: 1, After: "a"},
		{Kind: fsm.QueryDocuments, Document: fsm.APIKeyDocument, Limit: 10},
	}
}

func documentQueries() (queries []fsm.Query) {
	for _, name := range append(documentNames, "missing") {
		for _, kind := range []fsm.DocumentKind{fsm.ChannelDocument, fsm.ConnectorDocument, fsm.APIKeyDocument, fsm.KeyStoresDocument, fsm.DeclarationsDocument} {
			queries = append(queries, fsm.Query{Kind: fsm.QueryDocument, Document: kind, Name: name})
		}
		for _, key := range keys {
			queries = append(queries, fsm.Query{Kind: fsm.QueryClaim, Name: name, Key: key})
		}
	}
	return queries
}

// claimStats returns, for each channel, the statistics of its claims on deduplication keys.
func claimStats(m *model.Model) (all []fsm.ClaimStats) {
	for _, d := range m.Read(fsm.Query{Kind: fsm.QueryDocuments, Document: fsm.ChannelDocument, Limit: 1000}).Documents {
		all = append(all, d.Claims)
	}
	return all
}

// permit draws a permit for one or two documents, which usually names their current versions.
func (a *author) permit(t *rapid.T) (p fsm.Permit) {
	for range oneOf(t, "documents", 1, 2) {
		kind, name := oneOf(t, "kind", fsm.APIKeyDocument, fsm.ChannelDocument), oneOf(t, "name", documentNames...)
		version := oneOf[uint64](t, "version", 0, 1, 2)
		if found := a.preview.Read(fsm.Query{Kind: fsm.QueryDocument, Document: kind, Name: name}).Documents; len(found) > 0 && !seldom(t, "outdated", 3) {
			version = found[0].Version
		}
		p = p.And(fsm.PermitOf(kind, name, version))
	}
	return p
}
