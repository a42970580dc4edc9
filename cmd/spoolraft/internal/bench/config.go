package bench

import (
	"context"
	"crypto/x509"
	"fmt"
	"net"
	"time"
)

// Mode selects the operation that each client repeats.
type Mode string

// The supported modes.
const (
	ModeSend      Mode = "send"       // send a message
	ModeSendBatch Mode = "send-batch" // send a batch of messages
	ModeCycle     Mode = "cycle"      // send, receive and ack one message
	ModeWait      Mode = "wait"       // wait for a message and ack it, while other clients send
)

// series lists the names of each mode's latency series. The first series measures the whole
// operation.
var series = map[Mode][]string{
	ModeSend:      {"send"},
	ModeSendBatch: {"send-batch"},
	ModeCycle:     {"cycle", "send", "receive", "ack"},
	ModeWait:      {"from send to receive", "send", "ack"},
}

// Config describes a benchmark run.
type Config struct {
	Mode   Mode
	Nodes  []string       // API addresses, over which the clients are spread
	Roots  *x509.CertPool // the CAs to trust; nil selects the system's CAs
	Key    string
	Spool  string
	Queues []string // existing queues, over which the clients are spread
	Topic  string   // If Topic is set, clients publish to it instead of sending. All Queues must subscribe to it.

	Clients       int
	RatePerSecond float64 // scheduled operations per second; with 0, each client starts an operation as soon as its previous one ends
	Warmup        time.Duration
	Duration      time.Duration
	Timeout       time.Duration // the timeout of one request

	SizeBytes int // the size of a payload
	Keyed     bool
	Groups    int  // the number of ordered groups to spread messages over, or 0 for none
	Tenants   int  // the number of tenants to spread messages over, or 0 for none
	Batch     int  // messages per batch
	JSON      bool // whether batches use JSON instead of the binary encoding

	// Progress, if set, is called every second.
	Progress func(Progress)

	// Stop ends the run early. Once it is closed, clients finish their current operations and start no new
	// ones. It may be nil.
	Stop <-chan struct{}

	dial dialFunc // TCP if nil
}

// The limits of a configuration.
const (
	maxClients   = 100_000
	maxBatch     = 1_000
	maxSizeBytes = 32 << 20
	// waitSenders is the number of clients that send in ModeWait.
	waitSenders = 16
)

func dialTCP(ctx context.Context, address string) (net.Conn, error) {
	var d net.Dialer
	return d.DialContext(ctx, "tcp", address)
}

// Check returns an error if the configuration is invalid.
func (c *Config) Check() error {
	switch {
	case series[c.Mode] == nil:
		return fmt.Errorf("the mode must be send, send-batch, cycle or wait, not %q", c.Mode)
	case len(c.Nodes) == 0 || len(c.Queues) == 0:
		return fmt.Errorf("there must be a node and a queue")
	case c.Clients < 1 || c.Clients > maxClients:
		return fmt.Errorf("there must be 1 to %d clients", maxClients)
	case c.Duration <= 0 || c.Warmup < 0 || c.Timeout <= 0:
		return fmt.Errorf("the durations must be positive")
	case c.RatePerSecond < 0 || c.RatePerSecond > 1e6:
		return fmt.Errorf("the rate must be 0 to 1,000,000 per second")
	case c.Mode == ModeWait && c.RatePerSecond == 0:
		return fmt.Errorf("the wait mode needs a rate above 0")
	case c.Groups < 0 || c.Tenants < 0:
		return fmt.Errorf("the number of groups or tenants must not be negative")
	case c.Groups > 0 && c.Mode == ModeSendBatch:
		return fmt.Errorf("groups apply to the send, cycle and wait modes")
	case c.Tenants > 0 && c.Mode == ModeSendBatch:
		return fmt.Errorf("tenants apply to the send, cycle and wait modes")
	case c.Topic != "" && c.Mode != ModeSend && c.Mode != ModeSendBatch:
		return fmt.Errorf("publishing applies to the send and send-batch modes")
	case c.Batch < 1 || c.Batch > maxBatch:
		return fmt.Errorf("a batch must have 1 to %d messages", maxBatch)
	case c.SizeBytes < 0 || c.SizeBytes > maxSizeBytes:
		return fmt.Errorf("a payload must have 0 to %d bytes", maxSizeBytes)
	case c.Mode == ModeWait && c.SizeBytes < stampBytes:
		return fmt.Errorf("a payload of this mode must have at least %d bytes, because it carries its scheduled time", stampBytes)
	}
	return nil
}
