package channel

import (
	"regexp"

	"github.com/spoolraft/spoolraft/channel/redisurl"
)

// These are the backends of a connector.
const (
	BackendRaft   = "raft"
	BackendRedis  = "redis"
	BackendMemory = "memory"
)

// Connector is the parsed configuration of a key store, in which channels keep their deduplication keys.
type Connector struct {
	Type    string // always "cache"
	Backend string
	URL     string // the Redis URL, with a reference such as ${SPOOLRAFT_SECRET_REDIS} in place of a password
}

// ParseConnector reads a connector's configuration. The error is a [*ConfigError].
func ParseConnector(document []byte) (*Connector, error) {
	c := &Connector{}
	p := &parser{}
	backends := func(s string) bool { return s == BackendRaft || s == BackendRedis || s == BackendMemory }
	p.object("$", document, fields{
		"type":    p.text(&c.Type, func(s string) bool { return s == "cache" }, `"cache"`),
		"backend": p.text(&c.Backend, backends, `"raft", "redis" or "memory"`),
		"url":     p.text(&c.URL, func(s string) bool { return s != "" }, "a URL"),
	}, "type", "backend")
	switch {
	case p.err != nil:
	case c.Backend != BackendRedis && c.URL != "":
		p.fail("$.url", "is allowed only with the redis backend")
	case c.Backend == BackendRedis:
		p.redisURL(c.URL)
	}
	if p.err != nil {
		return nil, p.err
	}
	return c, nil
}

// password matches a URL with a password.
var password = regexp.MustCompile(`^[^/]*//[^/?#:]*:[^/?#]+@`)

// redisURL rejects an invalid URL. It also rejects a literal password, because every node would
// store and display it.
func (p *parser) redisURL(text string) {
	if reference.FindString(text) == text && text != "" {
		return // the whole URL is a ${...} reference to a secret
	}
	if _, err := redisurl.Parse(reference.ReplaceAllLiteralString(text, "1")); err != nil { // This value suits every part of a URL.
		p.fail("$.url", err.Error())
	}
	if password.MatchString(reference.ReplaceAllLiteralString(text, "")) {
		p.fail("$.url", "must not contain a password: set an environment variable on every node and refer to it as ${"+SecretPrefix+"NAME}")
	}
}

// Address returns the URL with its secrets filled in. The error names a missing variable.
func (c *Connector) Address() (string, error) {
	if reference.FindString(c.URL) == c.URL {
		return expand(c.URL, asIs)
	}
	return expand(c.URL, inURL)
}
