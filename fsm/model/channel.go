package model

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/fsm"
)

// document is a stored piece of configuration of any [fsm.DocumentKind]. One kind configures a channel,
// which runs a workflow for each incoming event (a delivery). Only that kind has claims. A claim
// reserves a deduplication key for one delivery. A mark is the channel's read position in a source, such
// as a Kafka partition, or a schedule's position in time.
type document struct {
	kind        fsm.DocumentKind
	name        string
	version     uint64
	changedAtMs int64
	text        string
	claims      []channelClaim
	totals      fsm.ClaimTotals
	marks       []mark
}

type channelClaim struct {
	key          fsm.Fingerprint
	owner        fsm.Owner
	lapsesAtMs   int64
	windowEndsMs int64
	settled      bool
	stored       fsm.MessageID
	storedAtMs   int64
}

// over reports whether the claim can be deleted. That requires that its deduplication window has ended,
// and that its delivery has either completed (settled) or run out of time (lapsed).
func (c channelClaim) over(nowMs int64) bool {
	return c.windowEndsMs <= nowMs && (c.settled || c.lapsesAtMs <= nowMs)
}

func (m *Model) catchUpClaims() {
	for _, d := range m.documents {
		d.claims = slices.DeleteFunc(d.claims, func(c channelClaim) bool {
			if c.over(m.nowMs) && !c.settled {
				d.totals.Lapsed++
			}
			return c.over(m.nowMs)
		})
	}
}

// ClaimTimes returns the deadlines of all claims on deduplication keys: when each deduplication window
// ends and, for a delivery that has not completed, when another owner may take its key.
func (m *Model) ClaimTimes() (times []int64) {
	for _, d := range m.documents {
		for _, c := range d.claims {
			times = append(times, c.windowEndsMs)
			if !c.settled {
				times = append(times, c.lapsesAtMs)
			}
		}
	}
	return times
}

func (m *Model) unspooled(c *fsm.Command) fsm.Result {
	if !m.wellFormedUnspooled(c) {
		return refuse(fsm.CodeInvalidCommand)
	}
	switch c.Op {
	case fsm.OpPutDocument:
		return m.put(c)
	case fsm.OpDeleteDocument:
		return m.deleteDocument(c)
	}
	d := m.documentNamed(fsm.ChannelDocument, c.Name)
	if d == nil {
		return refuse(fsm.CodeDocumentNotFound)
	}
	switch c.Op {
	case fsm.OpMoveMark:
		return d.moveMark(c)
	case fsm.OpClaim:
		return m.claim(d, c)
	case fsm.OpSettleClaim:
		return m.settleClaim(d, c)
	default:
		return m.releaseClaim(d, c)
	}
}

func (m *Model) documentNamed(kind fsm.DocumentKind, name string) *document {
	for _, d := range m.documents {
		if d.kind == kind && d.name == name {
			return d
		}
	}
	return nil
}

// outdated reports whether a document of a permit has been created, changed or deleted since.
func (m *Model) outdated(p fsm.Permit) bool {
	for kind, listed := range p.Documents() {
		d := m.documentNamed(kind, listed.Name)
		if d == nil && listed.Version != 0 || d != nil && d.version != listed.Version {
			return true
		}
	}
	return false
}

func (m *Model) put(c *fsm.Command) fsm.Result {
	d := m.documentNamed(c.Kind, c.Name)
	if d == nil && c.Version != 0 {
		return refuse(fsm.CodeVersionConflict)
	}
	if d != nil && (c.Version != 0 || c.Kind == fsm.ScheduleDocument || c.Kind == fsm.DeclarationsDocument) && c.Version != d.version {
		return fsm.Result{Code: fsm.CodeVersionConflict, Version: d.version}
	}
	if d == nil {
		owns := func(s *spool) bool { return strings.HasPrefix(c.Name, fsm.ScheduleID(s.name, "")) }
		if c.Kind == fsm.ScheduleDocument && m.rules >= 31 && !slices.ContainsFunc(m.spools, owns) {
			return refuse(fsm.CodeSpoolNotFound)
		}
		limit := 1_000
		if i := slices.IndexFunc(m.spools, owns); c.Kind == fsm.ScheduleDocument && m.rules >= 34 {
			limit = 100_000
			if quota := m.spools[i].quotas.MaxSchedules; quota > 0 && m.schedulesIn(m.spools[i]) >= quota {
				return fsm.Result{Code: fsm.CodeDocumentLimit, Quota: fsm.QuotaSchedules, Max: quota}
			}
		}
		if len(m.documentsOf(c.Kind)) >= limit {
			return fsm.Result{Code: fsm.CodeDocumentLimit, Max: uint64(limit)}
		}
		d = &document{kind: c.Kind, name: c.Name}
		m.documents = append(m.documents, d)
	}
	m.revision++
	d.version, d.changedAtMs, d.text = m.revision, m.nowMs, c.Payload
	if d.kind == fsm.ScheduleDocument {
		d.markOf(fsm.Fingerprint{}).generation = d.version
	}
	return fsm.Result{Version: d.version}
}

func (m *Model) deleteDocument(c *fsm.Command) fsm.Result {
	d := m.documentNamed(c.Kind, c.Name)
	if d == nil {
		return refuse(fsm.CodeDocumentNotFound)
	}
	if c.Version != 0 && c.Version != d.version {
		return fsm.Result{Code: fsm.CodeVersionConflict, Version: d.version}
	}
	m.revision++
	m.documents = slices.DeleteFunc(m.documents, func(other *document) bool { return other == d })
	return fsm.Result{}
}

// find returns the index of a key's claim, or -1.
func (d *document) find(key fsm.Fingerprint) int {
	return slices.IndexFunc(d.claims, func(c channelClaim) bool { return c.key == key })
}

// admit checks whether c.Owner may claim the deduplication key c.Key in the channel d.
func (m *Model) admit(d *document, c *fsm.Command) fsm.Result {
	i := d.find(c.Key)
	if i < 0 {
		if len(d.claims) >= int(c.MaxKeys) {
			return fsm.Result{Code: fsm.CodeChannelFull, Max: uint64(c.MaxKeys)}
		}
		return fsm.Result{}
	}
	was := d.claims[i]
	var holder fsm.Owner
	if m.rules >= 27 && c.Op != fsm.OpMarkAndSend {
		holder = was.owner
	}
	if was.settled {
		return fsm.Result{Code: fsm.CodeDuplicate, Holder: holder}
	}
	if was.owner != c.Owner && was.lapsesAtMs > m.nowMs {
		return fsm.Result{Code: fsm.CodeClaimInFlight, RetryAfterMs: was.lapsesAtMs - m.nowMs, Holder: holder}
	}
	return fsm.Result{}
}

// take records that the command's owner holds the channel's deduplication key c.Key, and returns that
// claim. The caller must first check with [Model.admit] that the owner may have the key.
func (m *Model) take(d *document, c *fsm.Command, lapseMs int64) *channelClaim {
	i := d.find(c.Key)
	switch {
	case i < 0:
		d.totals.Claimed++
		d.claims = append(d.claims, channelClaim{})
		i = len(d.claims) - 1
	case d.claims[i].owner != c.Owner:
		d.totals.Claimed++
		d.totals.Lapsed++
	}
	d.claims[i] = channelClaim{
		key: c.Key, owner: c.Owner, lapsesAtMs: m.nowMs + lapseMs, windowEndsMs: m.nowMs + int64(c.WindowSeconds)*1000,
	}
	return &d.claims[i]
}

func (m *Model) claim(d *document, c *fsm.Command) fsm.Result {
	if r := m.admit(d, c); r.Code != fsm.CodeOK {
		return r
	}
	return fsm.Result{LeaseExpiresAtMs: m.take(d, c, int64(c.LapseMs)).lapsesAtMs}
}

func (m *Model) settleClaim(d *document, c *fsm.Command) fsm.Result {
	i := d.find(c.Key)
	if i < 0 || d.claims[i].owner != c.Owner {
		return refuse(fsm.CodeClaimLost)
	}
	if !d.claims[i].settled {
		d.totals.Settled++
		d.claims[i].settled = true
		if c.SettledAs != (fsm.Owner{}) {
			d.claims[i].owner = c.SettledAs
		}
		d.claims[i].windowEndsMs = m.nowMs + int64(c.WindowSeconds)*1000
	}
	return fsm.Result{}
}

func (m *Model) releaseClaim(d *document, c *fsm.Command) fsm.Result {
	i := d.find(c.Key)
	if i < 0 || d.claims[i].owner != c.Owner || d.claims[i].settled {
		return refuse(fsm.CodeClaimLost)
	}
	d.totals.Released++
	d.claims = slices.Delete(d.claims, i, i+1)
	return fsm.Result{}
}

func (m *Model) claimAndSend(c *fsm.Command) fsm.Result {
	d := m.documentNamed(fsm.ChannelDocument, c.Name)
	if d == nil {
		return refuse(fsm.CodeDocumentNotFound)
	}
	if stores := m.documentNamed(fsm.KeyStoresDocument, c.Name); stores != nil && c.StoresVersion > 0 && c.StoresVersion < stores.version {
		return fsm.Result{Code: fsm.CodeVersionConflict, Version: stores.version}
	}
	return m.sendOnce(d, c)
}

// sendOnce adds a message. If the command has a deduplication window, sendOnce also records the command's
// deduplication key as processed, so that a repeat counts as a duplicate.
func (m *Model) sendOnce(d *document, c *fsm.Command) fsm.Result {
	keyed := c.WindowSeconds > 0
	if r := m.admit(d, c); keyed && r.Code != fsm.CodeOK {
		return r
	}
	q, refusal := m.target(c)
	if q == nil {
		return refusal
	}
	if full := m.full(c, nil); full.Code != fsm.CodeOK {
		return full
	}
	r := m.add(q, c)
	if keyed {
		claim := m.take(d, c, 0)
		claim.settled = true
		d.totals.Settled++
		if m.rules >= 31 {
			claim.stored, claim.storedAtMs = r.ID, m.nowMs
		}
	}
	return r
}

func (m *Model) documentsOf(kind fsm.DocumentKind) (all []*document) {
	for _, d := range m.documents {
		if d.kind == kind {
			all = append(all, d)
		}
	}
	slices.SortFunc(all, func(a, b *document) int { return cmp.Compare(a.name, b.name) })
	return all
}

// queryDocument serves QueryDocument.
func (m *Model) queryDocument(q fsm.Query) fsm.QueryResult {
	d := m.documentNamed(q.Document, q.Name)
	if d == nil {
		return fsm.QueryResult{Code: fsm.CodeDocumentNotFound, Revision: m.revision}
	}
	return fsm.QueryResult{Revision: m.revision, Documents: []fsm.DocumentInfo{d.info()}}
}

// readClaim serves QueryClaim.
func (m *Model) readClaim(q fsm.Query) (a fsm.QueryResult) {
	d := m.documentNamed(fsm.ChannelDocument, q.Name)
	if d == nil {
		return fsm.QueryResult{Code: fsm.CodeDocumentNotFound}
	}
	if i := d.find(q.Key); i >= 0 {
		c := d.claims[i]
		a.Claim = &fsm.ClaimInfo{Owner: c.owner, Settled: c.settled}
		if !c.settled && c.lapsesAtMs > m.nowMs {
			a.Claim.LapsesInMs = c.lapsesAtMs - m.nowMs
		}
	}
	if stores := m.documentNamed(fsm.KeyStoresDocument, q.Name); stores != nil {
		a.Documents = []fsm.DocumentInfo{stores.info()}
	}
	return a
}

// Documents serves QueryDocuments.
func (m *Model) Documents(q fsm.Query) fsm.QueryResult {
	a := fsm.QueryResult{Revision: m.revision}
	for _, d := range m.documentsOf(q.Document) {
		if d.name <= q.After || d.kind == fsm.ScheduleDocument && q.Tenant != "" && d.tenant() != q.Tenant {
			continue
		}
		info := d.info()
		info.Claims.Totals = d.totals
		for _, c := range d.claims {
			if c.settled {
				info.Claims.Settled++
			} else {
				info.Claims.Open++
			}
		}
		a.Documents = append(a.Documents, info)
	}
	a.Documents, a.More = page(a.Documents, q.Limit)
	return a
}

func (d *document) info() fsm.DocumentInfo {
	info := fsm.DocumentInfo{Name: d.name, Version: d.version, ChangedAtMs: d.changedAtMs, Document: d.text}
	if d.kind == fsm.ScheduleDocument && d.marks[0].next > 0 {
		info.LastTick = int64(d.marks[0].next - 1)
	}
	return info
}

// tenant returns the tenant of a schedule's messages.
func (d *document) tenant() string {
	var members map[string]any
	_ = json.Unmarshal([]byte(d.text), &members) // Any other text has no tenant.
	tenant, _ := members["tenant"].(string)
	return tenant
}

func (m *Model) schedulesIn(s *spool) (count uint64) {
	for _, d := range m.documentsOf(fsm.ScheduleDocument) {
		if strings.HasPrefix(d.name, fsm.ScheduleID(s.name, "")) {
			count++
		}
	}
	return count
}
