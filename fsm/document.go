package fsm

import "github.com/spoolraft/spoolraft/fsm/internal/tree"

// Limits of documents, which are stored pieces of configuration such as channels and API keys. Every node
// keeps all documents in memory.
const (
	MaxDocumentBytes = 64 << 10
	MaxDocuments     = 1_000 // per kind, except for schedules; see [MaxSchedules]
)

// DocumentKind says what a document configures.
type DocumentKind uint8

// The kinds of document. Their numbers are part of the log format.
const (
	ChannelDocument   DocumentKind = 1 // a channel's configuration; the machine also stores the state of the channel's deduplication keys
	ConnectorDocument DocumentKind = 2
	APIKeyDocument    DocumentKind = 3 // the permissions of an API key, named by the key's digest
	KeyStoresDocument DocumentKind = 4 // the list of stores that hold a channel's deduplication keys, named after that channel
	ScheduleDocument  DocumentKind = 5 // a schedule, named by its [ScheduleID]; a put with version 0 only creates one

	DeclarationsDocument DocumentKind = 6 // what the nodes have declared from their queue files; a put with version 0 only creates one
)

func (k DocumentKind) known() bool { return k >= ChannelDocument && k <= DeclarationsDocument }

// document is a piece of configuration that the machine stores but, apart from [keyWithout] and [scheduledMessage], does not
// interpret. It is an immutable value.
type document struct {
	name        string
	version     uint64
	changedAtMs int64
	text        string
	identity    digest // the digest of the fields above
}

func newDocument(kind DocumentKind, name, text string, version uint64, changedAtMs int64) document {
	if kind == ScheduleDocument {
		kind = ChannelDocument // Snapshots have one record for both kinds.
	}
	return document{
		name: name, text: text, version: version, changedAtMs: changedAtMs,
		identity: digest(5).word(uint64(kind)).text(name).word(version).word(uint64(changedAtMs)).text(text),
	}
}

// putDocument creates or replaces a document. The new version is the next value of m.revision, which
// counts the changes to all documents. A version is therefore never repeated, even if a document is
// deleted and its name is reused.
func (m *Machine) putDocument(c *Command) Result {
	if c.Kind == ScheduleDocument {
		return m.putSchedule(c)
	}
	was, exists := m.document(c.Kind, c.Name)
	isConditional := c.Version != 0 || c.Kind == DeclarationsDocument
	switch {
	case c.Kind == ChannelDocument && m.reservesName(c.Name):
		return Result{Code: CodeInvalidCommand}
	case isConditional && c.Version != was.version:
		return Result{Code: CodeVersionConflict, Version: was.version}
	case !exists && m.documentCount(c.Kind) >= MaxDocuments:
		return Result{Code: CodeDocumentLimit, Max: MaxDocuments}
	}
	m.revision++
	d := newDocument(c.Kind, c.Name, c.Payload, m.revision, m.nowMs)
	if c.Kind != ChannelDocument {
		m.setPlain(c.Kind, d)
		return Result{Version: d.version}
	}
	ch, ok := m.findChannel(c.Name)
	if !ok {
		ch = m.newChannel(c.Name)
	}
	ch.document = d
	m.doneChannel(ch)
	return Result{Version: d.version}
}

// deleteDocument removes a stored configuration (a document). Deleting a channel's configuration also
// removes the channel's deduplication keys.
func (m *Machine) deleteDocument(c *Command) Result {
	was, exists := m.document(c.Kind, c.Name)
	switch {
	case !exists:
		return Result{Code: CodeDocumentNotFound}
	case c.Version != 0 && c.Version != was.version:
		return Result{Code: CodeVersionConflict, Version: was.version}
	}
	if c.Kind == ScheduleDocument {
		s, _ := m.schedules.byID.Get(c.Name)
		m.deleteSchedule(s)
		return Result{}
	}
	m.revision++
	if c.Kind == ChannelDocument {
		m.dropChannel(c.Name)
		return Result{}
	}
	m.plain(c.Kind).Delete(c.Name)
	m.content -= uint64(was.identity)
	return Result{}
}

// plain returns the map that holds the documents of the given kind. The kind must be neither that of
// channels nor that of schedules.
func (m *Machine) plain(kind DocumentKind) tree.Map[string, document] {
	switch kind {
	case APIKeyDocument:
		return m.apiKeys
	case KeyStoresDocument:
		return m.keyStores
	case DeclarationsDocument:
		return m.declared
	}
	return m.connectors
}

func (m *Machine) setPlain(kind DocumentKind, d document) {
	was, _ := m.plain(kind).Set(d.name, d)
	m.content += uint64(d.identity) - uint64(was.identity)
}

func (m *Machine) document(kind DocumentKind, name string) (document, bool) {
	switch kind {
	case ScheduleDocument:
		s, ok := m.schedules.byID.Get(name)
		return s.document, ok
	case ChannelDocument:
		if ch, ok := m.channels.Get(name); ok {
			return ch.document, true
		}
		return document{}, false
	}
	return m.plain(kind).Get(name)
}

func (m *Machine) documentCount(kind DocumentKind) int {
	if kind == ChannelDocument {
		return m.channels.Len()
	}
	return m.plain(kind).Len()
}

// Revision returns a number that increases whenever any document changes, so that a node knows when to
// reload the documents. It is 0 if no document has ever existed.
func (m *Machine) Revision() uint64 { return m.revision }

// readDocuments serves a query for one configuration document, or for a page of them. In a page of channel
// documents, each document comes with statistics about the channel's deduplication keys.
func (m *Machine) readDocuments(q *Query, a *QueryResult) {
	a.Revision = m.revision
	if q.Kind == QueryDocument {
		d, ok := m.document(q.Document, q.Name)
		if !ok {
			a.Code = CodeDocumentNotFound
			return
		}
		a.Documents = []DocumentInfo{d.info()}
		if q.Document == ScheduleDocument {
			s, _ := m.schedules.byID.Get(q.Name)
			a.Documents[0] = s.info()
		}
		return
	}
	if q.Limit < 1 {
		a.Code = CodeInvalidCommand
		return
	}
	bytes := 0
	take := func(info DocumentInfo) bool {
		if info.Name <= q.After {
			return true
		}
		if a.More = q.fills(len(a.Documents), bytes); !a.More {
			bytes += len(info.Document)
			a.Documents = append(a.Documents, info)
		}
		return !a.More
	}
	switch q.Document {
	case ScheduleDocument:
		m.schedules.ascend(q.After, q.Tenant, func(s storedSchedule) bool { return take(s.info()) })
	case ChannelDocument:
		m.channels.Ascend(q.After, func(_ string, ch *channel) bool {
			info := ch.document.info()
			info.Claims = ch.claims.stats()
			return take(info)
		})
	default:
		m.plain(q.Document).Ascend(q.After, func(_ string, d document) bool { return take(d.info()) })
	}
}

func (d document) info() DocumentInfo {
	return DocumentInfo{Name: d.name, Version: d.version, ChangedAtMs: d.changedAtMs, Document: d.text}
}
