package redis

import (
	"cmp"
	"crypto/tls"
	"errors"
	"math"
	"net"
	"net/url"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"
)

// errURL reports an invalid URL. It omits the details, which could contain part of the password.
var errURL = errors.New("the URL must be redis://USER:PASSWORD@HOST:PORT/DATABASE, rediss:// with TLS, or unix://, " +
	"with special characters of the password percent-encoded")

// endpoint is what a connector's URL says about a server and the connections to it.
type endpoint struct {
	network, address string
	tls              *tls.Config // nil without TLS
	user, password   string
	emptyPassword    bool // whether a user without a password logs in too
	database         int
	clientName       string

	connections, idleConnections int           // the most that may be in use, and idle
	idleTime, lifetime           time.Duration // 0 means no limit
}

// ignoredOptions are the options of go-redis's URLs that a stored connector may have, and that have no effect.
// They tune that library, or its retries and timeouts, which the store has always overridden.
var ignoredOptions = strings.Fields(`protocol max_retries min_retry_backoff max_retry_backoff dial_timeout dialer_retries
	dialer_retry_timeout read_timeout write_timeout context_timeout_enabled read_buffer_size write_buffer_size disable_identity
	identity_suffix pool_fifo pool_timeout min_idle_conns max_concurrent_dials pipeline_pool_size pipeline_min_idle_conns
	pipeline_read_buffer_size pipeline_write_buffer_size conn_max_lifetime_jitter conn_max_lifetime_reap_interval`)

func parseURL(text string) (endpoint, error) {
	u, err := url.Parse(text)
	if err != nil {
		return endpoint{}, errURL
	}
	e := endpoint{user: u.User.Username()}
	e.password, _ = u.User.Password()
	o := options{unread: u.Query()}
	switch u.Scheme {
	case "redis", "rediss":
		host := cmp.Or(u.Hostname(), "localhost")
		e.network = "tcp"
		e.address = net.JoinHostPort(host, cmp.Or(u.Port(), "6379"))
		e.database = o.count(strings.Trim(u.Path, "/"))
		if u.Scheme == "rediss" {
			e.tls = &tls.Config{ServerName: host, InsecureSkipVerify: o.flag(o.take("skip_verify"))}
		}
	case "unix":
		e.network = "unix"
		e.address = u.Path
	}
	e.apply(&o)
	if strings.TrimSpace(e.address) == "" || o.invalid || o.hasUnknown() {
		return endpoint{}, errURL
	}
	return e, nil
}

// apply reads the options that every scheme has.
func (e *endpoint) apply(o *options) {
	if database := o.take("db"); database != "" {
		e.database = o.count(database)
	}
	e.clientName = o.take("client_name")
	e.emptyPassword = o.flag(o.take("auth_empty_password"))
	e.connections = cmp.Or(o.count(o.take("pool_size")), 10*runtime.GOMAXPROCS(0))
	if most := o.integer(o.take("max_active_conns")); most > 0 {
		e.connections = min(e.connections, most)
	}
	e.idleConnections = e.connections
	if most := o.integer(o.take("max_idle_conns")); most > 0 {
		e.idleConnections = most
	}
	e.idleTime = o.duration(cmp.Or(o.take("conn_max_idle_time"), o.take("idle_timeout"), "30m"))
	e.lifetime = o.duration(cmp.Or(o.take("conn_max_lifetime"), o.take("max_conn_age"), "0"))
}

// options reads the values in a URL, and remembers whether one was invalid. An empty text gives the zero value.
type options struct {
	unread  url.Values
	invalid bool
}

// take returns the last value of an option.
func (o *options) take(name string) string {
	values := o.unread[name]
	o.unread.Del(name)
	if len(values) == 0 {
		return ""
	}
	return values[len(values)-1]
}

func (o *options) hasUnknown() bool {
	for name := range o.unread {
		if !slices.Contains(ignoredOptions, name) {
			return true
		}
	}
	return false
}

func (o *options) require(valid bool) { o.invalid = o.invalid || !valid }

func (o *options) integer(text string) int {
	n, err := strconv.Atoi(cmp.Or(text, "0"))
	o.require(err == nil)
	return n
}

func (o *options) count(text string) int {
	n := o.integer(text)
	o.require(n >= 0 && n <= math.MaxInt32)
	return n
}

func (o *options) flag(text string) bool {
	o.require(slices.Contains([]string{"", "true", "1", "false", "0"}, text))
	return text == "true" || text == "1"
}

// duration reads a number of seconds, or a duration with a unit. A negative one gives 0.
func (o *options) duration(text string) time.Duration {
	if _, err := strconv.Atoi(text); err == nil {
		text += "s"
	}
	d, err := time.ParseDuration(text)
	o.require(err == nil)
	return max(d, 0)
}
