package bench

import (
	"encoding/json"
	"errors"
	"math/rand/v2"
	"net/http"
	"strconv"
	"time"

	"github.com/spoolraft/spoolraft/internal/sleep"
)

// client sends requests over one connection and records the results.
type client struct {
	*conn
	run    *run
	shard  *shard
	number int
	spool  string // the URL of the spool at the client's node
	queue  string // the URL of the client's queue
	target string // the URL for sending or publishing one message
	sends  int    // a counter that makes keys unique

	payload []byte
	request request // the request that is being prepared
}

func (r *run) newClient(number int) *client {
	c := &client{conn: newConn(r.ctx, r.config), run: r, shard: r.recorder.of(number), number: number, spool: r.nodes[number%len(r.nodes)]}
	c.queue = c.spool + "/queues/" + r.config.Queues[number/len(r.nodes)%len(r.config.Queues)]
	c.target = c.queue + "/send"
	if r.config.Topic != "" {
		c.target = c.spool + "/topics/" + r.config.Topic + "/publish"
	}
	c.payload = make([]byte, r.config.SizeBytes)
	random := rand.New(rand.NewPCG(r.seed, uint64(number)))
	for i := range c.payload {
		c.payload[i] = 'a' + byte(random.IntN(26))
	}
	return c
}

// prepare begins a request. The transport may still read its body after the response, so the body must not change.
func (c *client) prepare(url string, body []byte) {
	c.request = request{url, http.Header{"Authorization": {"Bearer " + c.config.Key}}, body}
}

// appendKey appends a key that was never used before.
func (c *client) appendKey(b []byte) []byte {
	c.sends++
	b = strconv.AppendUint(b, c.run.seed, 36)
	b = strconv.AppendInt(append(b, '-'), int64(c.number), 10)
	return strconv.AppendInt(append(b, '-'), int64(c.sends), 10)
}

// measured calls [client.try], and also records the request's latency in the histogram with the index
// series.
func (c *client) measured(series int, due time.Time, wait time.Duration, want int) (response, bool) {
	begun := time.Now()
	res, ok := c.try(due, wait, want)
	if c.ctx.Err() == nil {
		c.shard.latency(series, due, time.Since(begun))
	}
	return res, ok
}

// try sends the prepared request and reports whether the response has the status want. It records any
// other result as a failure, unless the end of the run interrupted the request.
func (c *client) try(due time.Time, wait time.Duration, want int) (response, bool) {
	res, err := c.call(c.request, wait)
	switch {
	case err == nil && res.status == want:
		return res, true
	case c.ctx.Err() != nil:
	case err == nil:
		c.shard.failure(due, responseKind(res), 1)
	default:
		c.shard.failure(due, err.Error(), 1)
		if errors.Is(err, errNotConnected) {
			sleep.For(c.run.ctx, reconnectPause)
		}
	}
	return res, false
}

// reconnectPause is how long a client sleeps after it fails to connect, so that it does not spin while its
// node is unreachable.
const reconnectPause = 100 * time.Millisecond

// responseKind returns the label under which an unexpected response is counted.
func responseKind(res response) string {
	var e struct {
		Kind string `json:"kind"`
	}
	_ = json.Unmarshal(res.body, &e) // A response from a proxy has no kind.
	return statusKind(res.status, e.Kind)
}

func statusKind(status int, kind string) string {
	if kind == "" {
		return strconv.Itoa(status)
	}
	return strconv.Itoa(status) + " " + kind
}

func (c *client) prepareSend(payload []byte) {
	c.prepare(c.target, payload)
	if c.config.Keyed {
		c.request.header.Set("Spooler-Dedup-String", string(c.appendKey(nil)))
	}
	if n := c.config.Groups; n > 0 {
		c.request.header.Set("Spooler-Group", "g"+strconv.Itoa(rand.IntN(n)))
	}
	if n := c.config.Tenants; n > 0 {
		c.request.header.Set("Spooler-Tenant", "t"+strconv.Itoa(rand.IntN(n)))
	}
}

// operation is one iteration of a client's loop. The argument due is its scheduled start.
type operation func(c *client, due time.Time)

var operations = map[Mode]operation{
	ModeSend:      (*client).send,
	ModeSendBatch: (*client).sendBatch,
	ModeCycle:     (*client).cycle,
	ModeWait:      (*client).sendStamped,
}

// ended records the latency and result of a whole operation.
func (c *client) ended(due time.Time, good bool, messages int) {
	if c.ctx.Err() != nil {
		return
	}
	c.shard.latency(0, due, time.Since(due))
	if good {
		c.shard.success(due, messages)
	}
}

func (c *client) send(due time.Time) {
	c.prepareSend(c.payload)
	_, ok := c.try(due, 0, 201)
	c.ended(due, ok, 1)
}

// receiveWait is the long-poll timeout of the receive in [ModeCycle]. Each cycle sends a message before it
// receives, so the receive should not have to wait.
const receiveWait = 5 * time.Second

func (c *client) cycle(due time.Time) {
	c.prepareSend(c.payload)
	_, ok := c.measured(1, due, 0, 201)
	if ok {
		var got response
		c.prepareReceive(receiveWait)
		if got, ok = c.measured(2, due, receiveWait, 200); ok {
			c.prepareAck(got.lease)
			_, ok = c.measured(3, due, 0, 204)
		}
	}
	c.ended(due, ok, 1)
}

func (c *client) prepareReceive(wait time.Duration) {
	c.prepare(c.queue+"/recv?waitSeconds="+strconv.Itoa(int(wait/time.Second)), nil)
}

func (c *client) prepareAck(lease string) {
	c.prepare(c.spool+"/ack", nil)
	c.request.header.Set("Spooler-Lease", lease)
}
