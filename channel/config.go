package channel

import (
	"cmp"
	"fmt"
	"net/textproto"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

// These are the defaults and inclusive limits of a configuration.
const (
	defaultWindowSeconds = 300
	maxWindowSeconds     = fsm.MaxClaimWindowSeconds
	DefaultTimeoutMs     = 30_000
	maxTimeoutMs         = 3_600_000
	DefaultMaxBodyBytes  = 1 << 20
	MaxBodyBytes         = fsm.MaxPayloadBytes
	maxSteps             = 16

	maxConcurrency = 100_000
	maxPerSecond   = 1_000_000
	maxTextBytes   = 2_048
)

// Config is a channel's parsed configuration.
type Config struct {
	Deduplication  *Deduplication // nil disables deduplication
	Steps          []Step
	Timeout        time.Duration
	MaxConcurrency int        // 0 means no limit
	RateLimit      *RateLimit // nil means no limit
	MaxBodyBytes   int
	Signature      *Signature    // authenticates HTTP deliveries; if nil, they need an API key
	Kafka          *KafkaIngress // nil if the channel reads no Kafka topic
	// ForwardHeaders are the canonical names of the delivery's headers that are passed to the steps of the
	// channel's workflow. If the configuration lists none, a channel with a Signature uses the default headers
	// of that webhook provider.
	ForwardHeaders []string
	// EmptyResponse leaves out the body of the response to a successful delivery or a duplicate.
	EmptyResponse bool

	references    []secretUse // the fields that refer to secrets
	malformedPath *ConfigError

	// groupFrom holds the header or the JSON path that names a message's group, for each step that has one.
	groupFrom map[*EnqueueStep]string
}

// Deduplication configures how a channel recognizes a repeated delivery, and how long it stores each key.
type Deduplication struct {
	Header    string // the canonical name of the header with the key; if "", Member says where the key is
	Member    member // if both are "", the key is the provider's id of the event
	Window    time.Duration
	Connector string // the name of the configured store that holds the keys; "" for the default store
	Deny      bool   // reject deliveries while the store is unavailable, instead of processing them unchecked

	// These options follow the IETF Idempotency-Key draft, and apply to HTTP deliveries.
	Required    bool // a delivery without the header is rejected
	CompareBody bool // a key that is reused with a different body is rejected
	QuotedKeys  bool // the header values "a" (with quotes) and a (without) are the same key
}

// RateLimit is a token bucket.
type RateLimit struct{ PerSecond, Burst int }

// Step is one step of a workflow. Exactly one of its fields is set.
type Step struct {
	Enqueue *EnqueueStep
	HTTP    *HTTPStep
	Call    *CallStep
}

// EnqueueStep appends the body to a queue, or publishes it to a topic.
type EnqueueStep struct {
	Spool, Queue string
	DelaySeconds uint32
	Topic        string // set instead of Queue in a publish step

	// At most one of TenantHeader and TenantMember is set. It says where in the delivery to find the message's
	// tenant.
	TenantHeader string // a canonical header name
	TenantMember member
}

// target describes the step's queue or topic for an error message.
func (s *EnqueueStep) target() string {
	if s.Topic != "" {
		return "topic " + s.Topic
	}
	return "queue " + s.Queue
}

// HTTPStep sends the body to a server. The server's response body then becomes the body for the next step.
type HTTPStep struct {
	URL, Method string
	KeyHeader   string // the header that carries the delivery's deduplication key, or "" for none
	Headers     map[string]string
	Response    *PassedResponse // if nil, only the response body is passed on
}

// CallStep passes the body to another channel, without an HTTP request.
type CallStep struct{ Channel string }

// Parse reads a channel's configuration. The error is a [*ConfigError].
func Parse(document []byte) (*Config, error) {
	c := &Config{Timeout: DefaultTimeoutMs * time.Millisecond, MaxBodyBytes: DefaultMaxBodyBytes}
	p := &parser{}
	timeoutMs := DefaultTimeoutMs
	var emptyResponse *bool
	p.object("$", document, fields{
		"deduplication":   func(at string, raw []byte) { c.Deduplication = p.deduplication(at, raw) },
		"steps":           func(at string, raw []byte) { c.Steps = p.steps(at, raw) },
		"timeout_ms":      p.integer(&timeoutMs, 1, maxTimeoutMs),
		"max_concurrency": p.integer(&c.MaxConcurrency, 1, maxConcurrency),
		"rate_limit":      func(at string, raw []byte) { c.RateLimit = p.rateLimit(at, raw) },
		"max_body_bytes":  p.integer(&c.MaxBodyBytes, 1, MaxBodyBytes),
		"signature":       func(at string, raw []byte) { c.Signature = p.signature(at, raw) },
		"forward_headers": func(at string, raw []byte) { c.ForwardHeaders = p.forwardHeaders(at, raw) },
		"empty_response":  p.optionalFlag(&emptyResponse),
		"ingress":         func(at string, raw []byte) { c.Kafka = p.ingress(at, raw) },
	}, "steps")
	p.completeDeduplication(c)
	if emptyResponse != nil {
		c.EmptyResponse = *emptyResponse
	} else {
		onlyStores := !slices.ContainsFunc(c.Steps, func(s Step) bool { return s.Enqueue == nil })
		c.EmptyResponse = c.Signature.form().showsResponse && onlyStores
	}
	if c.EmptyResponse && slices.ContainsFunc(c.Steps, func(s Step) bool { return s.HTTP != nil && s.HTTP.Response != nil }) {
		p.fail("$.empty_response", "cannot be combined with a step's answer, which passes a server's response on")
	}
	if p.err != nil {
		return nil, p.err
	}
	if c.ForwardHeaders == nil && c.Signature != nil {
		c.ForwardHeaders = c.Signature.form().forwarded()
	}
	c.Timeout, c.groupFrom, c.references = time.Duration(timeoutMs)*time.Millisecond, p.groupFrom, p.references
	c.malformedPath = p.malformedPath
	return c, nil
}

// completeDeduplication takes what the configuration leaves out from its provider, or else from the defaults.
func (p *parser) completeDeduplication(c *Config) {
	provider := c.Signature.form()
	hasProvidersKey := len(provider.keys) > 0
	if c.Deduplication == nil && hasProvidersKey {
		c.Deduplication = &Deduplication{}
	}
	d := c.Deduplication
	if d == nil {
		return
	}
	if d.Header == "" && d.Member == "" && !hasProvidersKey {
		p.fail("$.deduplication.header", "is missing")
	}
	d.Window = cmp.Or(d.Window, provider.window, defaultWindowSeconds*time.Second)
}

func (p *parser) deduplication(at string, raw []byte) *Deduplication {
	d := &Deduplication{}
	window, policy := 0, "allow"
	p.object(at, raw, fields{
		"header":           p.source(&d.Header, isFieldName, "a valid header name, or a path into the JSON body such as $.id"),
		"window_secs":      p.integer(&window, 1, maxWindowSeconds),
		"connector":        p.text(&d.Connector, fsm.ValidName, "the name of a connector"),
		"on_backend_error": p.text(&policy, func(s string) bool { return s == "allow" || s == "deny" }, `"allow" or "deny"`),
		"required":         p.flag(&d.Required),
		"compare_body":     p.flag(&d.CompareBody),
		"quoted_keys":      p.flag(&d.QuotedKeys),
	})
	if isMember(d.Header) {
		d.Header, d.Member = "", member(d.Header)
	}
	d.Header = textproto.CanonicalMIMEHeaderKey(d.Header)
	d.Window, d.Deny = time.Duration(window)*time.Second, policy == "deny"
	return d
}

func (p *parser) rateLimit(at string, raw []byte) *RateLimit {
	r := &RateLimit{}
	p.object(at, raw, fields{
		"per_second": p.integer(&r.PerSecond, 1, maxPerSecond),
		"burst":      p.integer(&r.Burst, 1, maxPerSecond),
	}, "per_second", "burst")
	return r
}

func (p *parser) steps(at string, raw []byte) (all []Step) {
	items := p.array(at, raw)
	if len(items) < 1 || len(items) > maxSteps {
		p.fail(at, fmt.Sprintf("must have 1 to %d steps", maxSteps))
	}
	for i, item := range items {
		all = append(all, p.step(fmt.Sprintf("%s[%d]", at, i), item))
	}
	return all
}

func (p *parser) step(at string, raw []byte) (s Step) {
	kinds := 0
	kind := func(parse func(at string, raw []byte)) func(string, []byte) {
		return func(at string, raw []byte) { kinds++; parse(at, raw) }
	}
	p.object(at, raw, fields{
		"enqueue":      kind(func(at string, raw []byte) { s.Enqueue = p.enqueueStep(at, raw, "queue") }),
		"publish":      kind(func(at string, raw []byte) { s.Enqueue = p.enqueueStep(at, raw, "topic") }),
		"http":         kind(func(at string, raw []byte) { s.HTTP = p.httpStep(at, raw) }),
		"channel_call": kind(func(at string, raw []byte) { s.Call = p.callStep(at, raw) }),
	})
	if kinds != 1 {
		p.fail(at, "must have exactly one of enqueue, publish, http and channel_call")
	}
	return s
}

// enqueueStep parses an enqueue step if target is "queue", and a publish step if target is "topic". Both
// become an [EnqueueStep]. The JSON keeps them apart, because clients that were generated from the
// OpenAPI document cannot read an enqueue step without a queue.
func (p *parser) enqueueStep(at string, raw []byte, target string) *EnqueueStep {
	s := &EnqueueStep{Spool: fsm.DefaultSpool}
	delay, tenantFrom, groupFrom := 0, "", ""
	known := fields{
		"spool":         p.text(&s.Spool, fsm.ValidName, "the name of a spool"),
		"tenant_from":   p.source(&tenantFrom, isNameHeader, nameSources),
		"group_from":    p.source(&groupFrom, isNameHeader, nameSources),
		"delay_seconds": p.integer(&delay, 0, fsm.MaxDelaySeconds),
	}
	if target == "topic" {
		known["topic"] = p.text(&s.Topic, fsm.ValidTopicName, "the name of a topic")
	} else {
		known["queue"] = p.text(&s.Queue, fsm.ValidName, "the name of a queue")
		known["topic"] = func(at string, _ []byte) { p.fail(at, "belongs in a publish step: rename enqueue to publish") }
	}
	p.object(at, raw, known, target)
	if groupFrom != "" {
		p.takeGroupFrom(s, groupFrom)
	}
	if isMember(tenantFrom) {
		s.TenantMember = member(tenantFrom)
	} else {
		s.TenantHeader = textproto.CanonicalMIMEHeaderKey(tenantFrom)
	}
	s.DelaySeconds = uint32(delay)
	return s
}

func (p *parser) httpStep(at string, raw []byte) *HTTPStep {
	s := &HTTPStep{Method: "POST"}
	p.object(at, raw, fields{
		"url":        p.text(&s.URL, isWebURL, "an http or https URL"),
		"method":     p.text(&s.Method, isFieldName, "an HTTP method"),
		"key_header": p.text(&s.KeyHeader, isFieldName, "a valid header name"),
		"headers":    func(at string, raw []byte) { s.Headers = p.headers(at, raw) },
		"answer":     func(at string, raw []byte) { s.Response = p.passedResponse(at, raw) },
	}, "url")
	return s
}

func (p *parser) callStep(at string, raw []byte) *CallStep {
	s := &CallStep{}
	p.object(at, raw, fields{"channel": p.text(&s.Channel, fsm.ValidName, "the name of a channel")}, "channel")
	return s
}

func isWebURL(s string) bool {
	u, err := url.Parse(s)
	return err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Host != ""
}

// isFieldName reports whether s is a token, which RFC 9110 requires of header names and
// methods.
func isFieldName(s string) bool {
	for i := range len(s) {
		c := s[i]
		letter := c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9'
		if !letter && !strings.ContainsRune("!#$%&'*+-.^_`|~", rune(c)) {
			return false
		}
	}
	return s != ""
}

func isFieldValue(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return r < ' ' && r != '\t' || r == 0x7f })
}
