package client

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"time"
)

// Configured is a channel or a connector with its configuration. A connector names an external store, such
// as Redis, for the deduplication keys of channels. For a channel, the State and Reason fields give its
// state on the node that responded.
type Configured struct {
	Name      string          `json:"name"`
	Version   uint64          `json:"version"` // changes with every update
	ChangedAt time.Time       `json:"changedAt"`
	State     string          `json:"state"`  // loaded, loading, fallback (deduplication keys are kept in memory) or quarantined (incoming events are rejected)
	Reason    string          `json:"reason"` // why State is quarantined or fallback, or why the channel cannot deduplicate as configured
	Config    json.RawMessage `json:"config"`

	RejectedInARow int64 `json:"rejectedInARow,omitempty"` // see [ChannelOutcomes]
}

// ChannelStatus is the status of a channel on the node that responded.
type ChannelStatus struct {
	Name     string         `json:"name"`
	State    string         `json:"state"`
	Reason   string         `json:"reason"`
	Detail   string         `json:"detail"` // the underlying error, which can name addresses
	Since    time.Time      `json:"since"`
	Store    string         `json:"store"`    // the backend that stores the channel's keys; empty without deduplication
	Claims   *ChannelClaims `json:"claims"`   // nil unless the cluster itself stores the channel's keys
	KafkaLag *int64         `json:"kafkaLag"` // records whose offsets this node has not committed yet; nil if the channel has no topic
	Kafka    *ChannelKafka  `json:"kafka"`    // nil if the channel has no topic

	Warning string `json:"warning,omitempty"` // a risk that has caused no failure yet, such as a Redis that can evict keys

	Outcomes *ChannelOutcomes `json:"outcomes,omitempty"` // nil if the node has had no delivery for the channel
}

// ChannelOutcomes describes a channel's deliveries on the responding node since that node started.
type ChannelOutcomes struct {
	Counts         map[string]int64   `json:"counts"`         // by kind: processed, no_credentials or the kind of an error
	RejectedInARow int64              `json:"rejectedInARow"` // rejections since the last accepted delivery
	Rejections     []ChannelRejection `json:"rejections"`     // the latest one for each of the latest causes, newest first
}

// ChannelRejection describes a delivery that failed.
type ChannelRejection struct {
	At    time.Time `json:"at"`
	Kind  string    `json:"kind"`
	Cause string    `json:"cause"`
}

// ChannelKafka is the status of a channel's Kafka topics. The fields that end in Total count events on the
// responding node since it loaded the channel. The other figures come from the brokers.
type ChannelKafka struct {
	TopicLag                *int64    `json:"topicLag"` // records that the consumer group has yet to commit; nil if unknown
	UnreadPartitions        int       `json:"unreadPartitions"`
	MissingTopics           []string  `json:"missingTopics"`
	ForbiddenTopics         []string  `json:"forbiddenTopics,omitempty"` // topics that the Kafka user may not access
	BrokersAway             int       `json:"brokersAway"`
	DeadLettersTotal        int64     `json:"deadLettersTotal"`
	DeadLetterFailuresTotal int64     `json:"deadLetterFailuresTotal"` // failed attempts to write a dead letter to Kafka
	RebalancesTotal         int64     `json:"rebalancesTotal"`
	DeletedRecordsTotal     int64     `json:"deletedRecordsTotal"` // records that Kafka deleted before the channel read them
	LastError               string    `json:"lastError"`           // empty if no error has occurred
	LastErrorAt             time.Time `json:"lastErrorAt"`

	ExactlyOnce       *bool       `json:"exactlyOnce,omitempty"`
	AtLeastOnceReason string      `json:"atLeastOnceReason,omitempty"`
	WaitingPartitions int         `json:"waitingPartitions,omitempty"` // the node's partitions whose next record cannot be read or delivered yet
	JumpsTotal        int64       `json:"jumpsTotal,omitempty"`
	Jumps             []KafkaJump `json:"jumps,omitempty"` // the node's latest jumps, oldest first
}

// KafkaJump reports that a channel has repeated or skipped records of a partition, or may have.
type KafkaJump struct {
	At          time.Time `json:"at"`
	Topic       string    `json:"topic"`
	Partition   int32     `json:"partition"`
	Effect      string    `json:"effect"` // "repeated", "skipped" or "uncertain"
	FirstOffset int64     `json:"firstOffset"`
	LastOffset  *int64    `json:"lastOffset,omitempty"` // nil if the effect is uncertain
	Cause       string    `json:"cause"`
}

// ChannelClaims counts the deduplication keys that the cluster itself stores for a channel. A delivery
// claims its key while it runs (Open). The key is then settled if the delivery succeeds, or released if it
// fails. A claim that is neither settled nor released in time lapses. The totals start when the channel is
// created.
type ChannelClaims struct {
	Open          int64 `json:"open"`
	Settled       int64 `json:"settled"`
	ClaimedTotal  int64 `json:"claimedTotal"`
	SettledTotal  int64 `json:"settledTotal"`
	ReleasedTotal int64 `json:"releasedTotal"`
	LapsedTotal   int64 `json:"lapsedTotal"`
}

// Replay is the result of processing a channel's dead-lettered Kafka records again.
type Replay struct {
	Processed int64  `json:"processed"`
	Repeats   int64  `json:"repeats"`   // records whose keys had been processed in the meantime
	Failed    int64  `json:"failed"`    // records that were dead-lettered again
	Remaining *int64 `json:"remaining"` // records that existed at the start and are not replayed yet; nil if unknown
	Stopped   string `json:"stopped"`   // why the replay stopped early; empty if it finished or only ran out of time
}

// replayWait is added to the timeout of [Client.ReplayChannel]. It covers the time that the server spends
// processing dead-lettered Kafka records again, including the time to finish the last record.
const replayWait = time.Minute

const (
	channels   = "/v1/channels"
	connectors = "/v1/connectors"
)

// PutChannel creates a channel or replaces its configuration.
func (c *Client) PutChannel(ctx context.Context, name string, config json.RawMessage) (Configured, error) {
	return c.configure(ctx, channels, name, config)
}

// Channel returns a channel and its configuration.
func (c *Client) Channel(ctx context.Context, name string) (Configured, error) {
	return fetch[Configured](ctx, c, call{method: http.MethodGet, path: channels + "/" + url.PathEscape(name)})
}

// DeleteChannel deletes a channel and the deduplication keys that the cluster stores for it.
func (c *Client) DeleteChannel(ctx context.Context, name string) error {
	return c.unconfigure(ctx, channels, name)
}

// Channels lists channels by name. List.Match is not supported.
func (c *Client) Channels(ctx context.Context, l List) (Page[Configured], error) {
	return fetch[Page[Configured]](ctx, c, call{method: http.MethodGet, path: channels, query: l.query()})
}

// ChannelStatus returns the status of a channel on the node that responds.
func (c *Client) ChannelStatus(ctx context.Context, name string) (ChannelStatus, error) {
	return fetch[ChannelStatus](ctx, c, call{method: http.MethodGet, path: channels + "/" + url.PathEscape(name) + "/status"})
}

// ReplayChannel passes the dead letters of a channel's Kafka topics through the channel again, for up to
// half a minute. Call it again while [Replay.Remaining] shows that dead letters remain.
func (c *Client) ReplayChannel(ctx context.Context, name string) (Replay, error) {
	return fetch[Replay](ctx, c, call{effect: everyTime, method: http.MethodPost, path: channels + "/" + url.PathEscape(name) + "/replay", wait: replayWait})
}

// PutConnector creates a connector or replaces its configuration.
func (c *Client) PutConnector(ctx context.Context, name string, config json.RawMessage) (Configured, error) {
	return c.configure(ctx, connectors, name, config)
}

// Connector returns a connector and its configuration.
func (c *Client) Connector(ctx context.Context, name string) (Configured, error) {
	return fetch[Configured](ctx, c, call{method: http.MethodGet, path: connectors + "/" + url.PathEscape(name)})
}

// DeleteConnector deletes a connector, which is a store for the deduplication keys of channels. Channels
// that use it are quarantined (they cannot run) until they are configured with another connector. The
// exception is a single-node cluster, in which a channel whose on_backend_error is "allow" falls back to
// storing its keys in memory.
func (c *Client) DeleteConnector(ctx context.Context, name string) error {
	return c.unconfigure(ctx, connectors, name)
}

// Connectors lists connectors by name. List.Match is not supported.
func (c *Client) Connectors(ctx context.Context, l List) (Page[Configured], error) {
	return fetch[Page[Configured]](ctx, c, call{method: http.MethodGet, path: connectors, query: l.query()})
}

func (c *Client) configure(ctx context.Context, among, name string, config json.RawMessage) (Configured, error) {
	return fetch[Configured](ctx, c, call{effect: once, method: http.MethodPut, path: among + "/" + url.PathEscape(name), body: config})
}

func (c *Client) unconfigure(ctx context.Context, among, name string) error {
	_, err := c.do(ctx, call{effect: everyTime, method: http.MethodDelete, path: among + "/" + url.PathEscape(name), read: noBody(http.StatusNoContent)})
	return err
}
