package host

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/fsm"
)

var unclaimed = channel.Decision{Verdict: channel.Claimed}

// previousStore is a store in which a channel used to keep its deduplication keys. The channel still looks
// up keys there until they have all expired.
type previousStore struct {
	until time.Time
	link  *link // the connection to an external store; nil for the replicated store, which is the Raft state machine
}

// connectPrevious returns the stores that a channel used earlier and that may still hold unexpired
// deduplication keys. Each external store among them needs a [link], which manages the connection to it.
// connectPrevious starts that link unless it exists, and adds it to inUse.
func (h *Host) connectPrevious(history storeHistory, inUse map[location]*link) (stores []previousStore) {
	for _, s := range history.Previous {
		open := h.config.Stores[s.Backend]
		switch {
		case !time.Now().Before(s.until()):
		case s.Backend == channel.BackendRaft:
			stores = append(stores, previousStore{until: s.until()})
		case open != nil:
			l := h.previousLinks[s.location]
			if l == nil {
				l = h.startLink(&channel.Connector{Backend: s.Backend, URL: s.URL}, open, probeLookup)
				h.previousLinks[s.location] = l
			}
			l.connector.Store(h.connectorAt(s.location))
			inUse[s.location] = l
			stores = append(stores, previousStore{s.until(), l})
		}
	}
	return stores
}

// connectorAt returns the name of a connector that points to the store at l, or "" if there is none. If
// there are several, it returns the name that sorts first.
func (h *Host) connectorAt(l location) (first string) {
	for name, c := range h.connectors {
		if c != nil && l == (location{c.Backend, c.URL}) && (first == "" || name < first) {
			first = name
		}
	}
	return first
}

func lookUpIn(ctx context.Context, s channel.Store, c channel.Claim) (channel.Decision, error) {
	readable, ok := s.(channel.ReadableStore)
	if !ok {
		return unclaimed, errors.New("the store cannot look up keys")
	}
	return readable.Lookup(ctx, c)
}

// probeLookup checks the health of a deduplication key store that a channel has switched away from. It
// only looks up a key, because such a store need not accept writes.
func probeLookup(ctx context.Context, s channel.Store) error {
	if _, err := lookUpIn(ctx, s, channel.Claim{}); !errors.Is(err, channel.ErrKeysOfOthers) {
		return err
	}
	return nil
}

// otherStores returns the functions with which a channel looks for a deduplication key outside its current
// store, before it reserves the key there. The key of a processed delivery may be in a store that the
// channel used earlier, or in the cluster's replicated state, which serves as a fallback.
func (h *Host) otherStores(x *hosted) (others channel.OtherStores) {
	others.Replica = h.lookUpInReplica
	if x.config.Deduplication.Deny {
		others.Confirmed = x.confirmed.Load
		others.Cluster = func(ctx context.Context, c channel.Claim) (channel.Decision, error) {
			return h.lookUpInCluster(ctx, x, c)
		}
	}
	if len(x.previous) > 0 {
		others.Previous = func(ctx context.Context, c channel.Claim) (channel.Decision, error) {
			return h.lookUpPrevious(ctx, x, c)
		}
	}
	return others
}

// lookUpInCluster looks up a key in the replicated store, by a read at the leader. Under the deny policy, it
// also rejects the delivery unless this node uses the store that the cluster has recorded for the channel.
func (h *Host) lookUpInCluster(ctx context.Context, x *hosted, c channel.Claim) (channel.Decision, error) {
	a, err := h.config.Node.Read(ctx, fsm.Query{Kind: fsm.QueryClaim, Name: c.Channel, Key: c.Key})
	switch {
	case err != nil:
		return unclaimed, fmt.Errorf("the replicated store cannot be read: %w", err)
	case a.Code == fsm.CodeDocumentNotFound:
		return unclaimed, channel.NotFound()
	case x.config.Deduplication.Deny && len(a.Documents) > 0 && !x.usesStoreOf(parseHistory(a.Documents[0].Document)):
		return unclaimed, storeChanged()
	case len(a.Documents) > 0:
		x.confirmed.Store(a.Documents[0].Version)
	}
	return decisionOn(c, a.Claim), nil
}

// lookUpInReplica looks up a key in this node's copy of the replicated store, which needs no quorum.
func (h *Host) lookUpInReplica(ctx context.Context, c channel.Claim) (channel.Decision, error) {
	a, err := h.config.Node.ReadStale(ctx, fsm.Query{Kind: fsm.QueryClaim, Name: c.Channel, Key: c.Key})
	return decisionOn(c, a.Claim), err
}

// decisionOn returns the decision on a claim, given the stored one for its key, or nil.
func decisionOn(c channel.Claim, stored *fsm.ClaimInfo) channel.Decision {
	switch {
	case stored == nil, stored.Owner == c.Owner && !stored.Settled:
		return unclaimed
	case stored.Settled:
		return channel.Decision{Verdict: channel.Duplicate, Holder: stored.Owner}
	case stored.LapsesInMs > 0:
		return channel.Decision{Verdict: channel.InFlight, Holder: stored.Owner, RetryAfter: time.Duration(stored.LapsesInMs) * time.Millisecond}
	}
	return channel.Decision{Verdict: channel.Claimed, Lapsed: true}
}

// usesStoreOf reports whether the channel was loaded with the current store of a history. It was not if this
// node has yet to see a switch of stores, or has seen one that the history does not record yet.
func (x *hosted) usesStoreOf(history storeHistory) bool {
	return x.generation == history.Generation && x.store.same(history.Current)
}

func storeChanged() *channel.Refusal {
	return &channel.Refusal{
		Status: 503, Kind: channel.KindStoreDown, RetryAfter: time.Second,
		Message: "This node is switching the channel to another key store. Nothing was processed. Retry with the same key after the time in Retry-After.",
	}
}

// lookUpPrevious looks up a deduplication key in the stores that the channel used before it switched to
// its current one. It skips a failing store, unless the channel must reject deliveries while that store
// fails (see [hosted.requires]).
func (h *Host) lookUpPrevious(ctx context.Context, x *hosted, c channel.Claim) (channel.Decision, error) {
	for _, s := range x.previous {
		d, err := unclaimed, error(nil)
		switch {
		case !time.Now().Before(s.until):
		case s.link == nil && !x.config.Deduplication.Deny: // A nil link means the cluster's replicated store.
			d, _ = h.lookUpInCluster(ctx, x, c)
		case s.link == nil: // With Deny set, OtherStores.Cluster has already searched that store.
		case x.requires(s):
			if d, err = s.link.lookUp(ctx, c); err != nil {
				return d, fmt.Errorf("its previous key store: %w", err)
			}
		case s.link.failure() == nil:
			d, err = s.link.lookUp(ctx, c)
		}
		if err == nil && d.Verdict != channel.Claimed {
			return d, nil
		}
	}
	return unclaimed, nil
}

// requires reports whether the channel rejects deliveries while the previous store s fails. It does so if
// it has the deny policy and a connector (the named configuration of an external store) still points to s.
// An operator can lift the requirement, for example after a failover, by changing or deleting that
// connector.
func (x *hosted) requires(s previousStore) bool {
	return x.config.Deduplication.Deny && s.link.connector.Load() != ""
}

// lookUp waits until the first attempt to connect to the store has ended, and then looks up a
// deduplication key there. It updates the connection's health according to whether the lookup failed.
func (l *link) lookUp(ctx context.Context, c channel.Claim) (channel.Decision, error) {
	select {
	case <-l.tried:
	case <-ctx.Done():
		return unclaimed, ctx.Err()
	}
	conn, err := l.state()
	if err != nil {
		return unclaimed, err
	}
	if !conn.enter() {
		return unclaimed, fsm.ErrClosed
	}
	defer conn.exit()
	d, err := lookUpIn(ctx, conn.store, c)
	conn.setHealth(err)
	return d, err
}

// previousFailure describes the failure of a store that the channel used before and still checks. The
// reason is "" if no such store is failing.
func (x *hosted) previousFailure() (reason, detail string) {
	for _, s := range x.previous {
		if s.link == nil || !time.Now().Before(s.until) {
			continue
		}
		err := s.link.failure()
		if err == nil {
			continue
		}
		reason = "its previous key store is failing: repeats of the keys there are not detected"
		detail = fmt.Sprintf("%s; its keys matter until %s", describe(err), s.until.UTC().Format(time.RFC3339))
		if x.requires(s) {
			return fmt.Sprintf("its previous key store is failing: deliveries with a key are rejected until it works or the connector %s is deleted", s.link.connector.Load()), detail
		}
	}
	return reason, detail
}
