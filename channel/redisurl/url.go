// Package redisurl parses the URL of a Redis connector, both when it is saved and when a node connects.
package redisurl

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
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
var errURL = errors.New("must be redis://USER:PASSWORD@HOST:PORT/DATABASE, rediss:// with TLS, or unix:///PATH, " +
	"with special characters of the password percent-encoded")

// Endpoint is what a connector's URL says about a server and the connections to it.
type Endpoint struct {
	Network, Address string
	User, Password   string
	EmptyPassword    bool // whether a user without a password logs in too
	Database         int
	ClientName       string

	TLSName    string // the server's name in its certificate; "" without TLS
	CA         string // in PEM format; "" for the system's CAs
	SkipVerify bool

	Connections, IdleConnections int           // the most that may be in use, and idle
	IdleTime, Lifetime           time.Duration // 0 means no limit
}

// ignoredOptions are the options of go-redis's URLs that a stored connector may have, and that have no effect.
// They tune that library, or its retries and timeouts, which the store has always overridden.
var ignoredOptions = strings.Fields(`protocol max_retries min_retry_backoff max_retry_backoff dial_timeout dialer_retries
	dialer_retry_timeout read_timeout write_timeout context_timeout_enabled read_buffer_size write_buffer_size disable_identity
	identity_suffix pool_fifo pool_timeout min_idle_conns max_concurrent_dials pipeline_pool_size pipeline_min_idle_conns
	pipeline_read_buffer_size pipeline_write_buffer_size conn_max_lifetime_jitter conn_max_lifetime_reap_interval`)

// Parse reads a URL. Its error completes a sentence about the URL, and never quotes a value.
func Parse(text string) (Endpoint, error) {
	u, err := url.Parse(text)
	if err != nil || u.Opaque != "" {
		return Endpoint{}, errURL
	}
	e := Endpoint{User: u.User.Username()}
	e.Password, _ = u.User.Password()
	o := options{unread: u.Query()}
	switch u.Scheme {
	case "redis", "rediss":
		host := cmp.Or(u.Hostname(), "localhost")
		e.Network = "tcp"
		e.Address = net.JoinHostPort(host, cmp.Or(u.Port(), "6379"))
		e.Database = o.count(strings.Trim(u.Path, "/"))
		if u.Scheme == "rediss" {
			e.TLSName = host
			e.CA = o.take("ca")
			e.SkipVerify = o.flag(o.take("skip_verify"))
		}
	case "unix":
		e.Network = "unix"
		e.Address = u.Path
	}
	e.apply(&o)
	passwordMayReachQuery := strings.Contains(u.RawQuery, "@") && u.User == nil
	unknown := o.unknown()
	switch {
	case strings.TrimSpace(e.Address) == "", len(unknown) > 0 && passwordMayReachQuery:
		return Endpoint{}, errURL
	case len(unknown) > 0:
		return Endpoint{}, fmt.Errorf("has the option %q, which is unknown or does not suit its scheme", unknown[0])
	case o.invalid:
		return Endpoint{}, errors.New("has a database or an option whose value is not a valid number, duration or boolean")
	}
	return e, nil
}

// apply reads the options that every scheme has.
func (e *Endpoint) apply(o *options) {
	if database := o.take("db"); database != "" {
		e.Database = o.count(database)
	}
	e.ClientName = o.take("client_name")
	e.EmptyPassword = o.flag(o.take("auth_empty_password"))
	e.Connections = cmp.Or(o.count(o.take("pool_size")), 10*runtime.GOMAXPROCS(0))
	if most := o.integer(o.take("max_active_conns")); most > 0 {
		e.Connections = min(e.Connections, most)
	}
	e.IdleConnections = e.Connections
	if most := o.integer(o.take("max_idle_conns")); most > 0 {
		e.IdleConnections = most
	}
	e.IdleTime = o.duration(cmp.Or(o.take("conn_max_idle_time"), o.take("idle_timeout"), "30m"))
	e.Lifetime = o.duration(cmp.Or(o.take("conn_max_lifetime"), o.take("max_conn_age"), "0"))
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

func (o *options) unknown() []string {
	isIgnored := func(name string) bool { return slices.Contains(ignoredOptions, name) }
	return slices.DeleteFunc(slices.Sorted(maps.Keys(o.unread)), isIgnored)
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
