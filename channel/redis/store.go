package redis

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/fsm"
)

// timeout bounds a whole operation, including dialing, waiting for a free connection and
// reading the reply.
const timeout = 2 * time.Second

// prefix begins the name of every Redis key.
const prefix = "spoolraft:"

// errURL reports an invalid URL. It omits the URL parser's error, which could contain part of the
// password.
var errURL = errors.New("the URL must be redis://USER:PASSWORD@HOST:PORT/DATABASE, rediss:// with TLS, or unix://, " +
	"with special characters of the password percent-encoded")

var errSharded = errors.New("the Redis server is one shard of a Redis Cluster: use a server that holds all keys")

// permissions lists the Redis commands that a channel requires. The same list is in
// docs/reference/channels.md.
const permissions = "GET, SET, DEL, PTTL, EVAL and EVALSHA on the keys " + prefix + "*, and SELECT for a database other than 0"

var (
	errCredentials = fmt.Errorf("%w: check the user and the password in the connector's URL", channel.ErrAccessDenied)
	errPermissions = fmt.Errorf("%w: the Redis user needs permission for %s", channel.ErrAccessDenied, permissions)
)

// explanations translate the errors of a server that responds but cannot store keys. The first
// match applies.
var explanations = []struct {
	reply   string
	meaning error
}{
	{"READONLY ", errors.New("the Redis server is a replica and rejects writes: connect to its primary")},
	{"OOM ", errors.New("the Redis server's memory is full")},
	{"MISCONF ", errors.New("the Redis server rejects writes because it cannot save to disk")},
	{"WRONGPASS ", errCredentials},
	{"NOAUTH ", errCredentials},
	{"NOPERM No permissions to access a key", channel.ErrKeysOfOthers},                         // since Redis 7
	{"NOPERM this user has no permissions to access one of the keys", channel.ErrKeysOfOthers}, // before Redis 7
	{"NOPERM ", errPermissions},
	{"The user executing the script can't", errPermissions}, // up to Redis 7.0
	{"ACL failure in script", errPermissions},
	{"DB index is out of range", errors.New("the Redis server has no database with the number in the connector's URL")},
	{"CLUSTERDOWN ", errors.New("the Redis Cluster is not complete")},
	{"MOVED ", errSharded},
}

func explained(err error) error {
	for _, e := range explanations {
		if strings.Contains(err.Error(), e.reply) {
			return fmt.Errorf("%w (%w)", e.meaning, err)
		}
	}
	return err
}

// store implements [channel.RemoteStore].
type store struct{ client *redis.Client }

// Open implements [channel.OpenStore]. If the connection is lost later, the next operation
// reconnects.
func Open(ctx context.Context, url string) (channel.RemoteStore, error) {
	logging.Disable() // the library's global logger is redundant, because the library also returns every error
	options, err := redis.ParseURL(url)
	if err != nil {
		return nil, errURL
	}
	options.ContextTimeoutEnabled = true
	options.DialTimeout, options.ReadTimeout, options.WriteTimeout = timeout, timeout, timeout
	options.DialerRetries, options.MaxRetries = 1, -1 // disable retries, which would conceal that a failed attempt may have taken effect
	options.MaintNotificationsConfig = &maintnotifications.Config{Mode: maintnotifications.ModeDisabled}
	s := &store{redis.NewClient(options)}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if err = s.greet(ctx); err != nil {
		s.client.Close()
		if options.TLSConfig != nil && respondsWithoutTLS(options) {
			return nil, errors.New("the Redis server responds without TLS on this port: use its TLS port, or redis://")
		}
		return nil, err
	}
	return s, nil
}

// greet checks that the server responds, accepts the user's credentials, and is not one shard of a Redis
// Cluster. It succeeds even if the user lacks permission for PING or CLUSTER INFO.
func (s *store) greet(ctx context.Context) error {
	switch err := s.client.Ping(ctx).Err(); {
	case err == nil, strings.Contains(err.Error(), "NOPERM ") && strings.Contains(err.Error(), "'ping'"):
	case errors.As(err, new(redis.Error)):
		return explained(err)
	default:
		return fmt.Errorf("the Redis server does not respond: %w", err)
	}
	if info, err := s.client.ClusterInfo(ctx).Result(); err == nil && masters(info) > 1 {
		return errSharded
	}
	return nil
}

// masters returns the number of servers that share the keys of a Redis Cluster.
func masters(clusterInfo string) (n int) {
	_, after, _ := strings.Cut(clusterInfo, "cluster_size:")
	_, _ = fmt.Sscan(after, &n)
	return n
}

// respondsWithoutTLS reports whether a server whose TLS handshake failed responds in plain
// text. It sends no credentials.
func respondsWithoutTLS(o *redis.Options) bool {
	c, err := net.DialTimeout(o.Network, o.Addr, timeout)
	if err != nil {
		return false
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(timeout))
	reply := make([]byte, 1)
	_, err = io.WriteString(c, "PING\r\n")
	if err == nil {
		_, err = io.ReadFull(c, reply)
	}
	return err == nil && (reply[0] == '+' || reply[0] == '-') // PONG, or an error that asks for a password
}

// Close implements [channel.RemoteStore].
func (s *store) Close() error { return s.client.Close() }

// A delivery claims its deduplication key before it runs, and settles the claim once its message has been
// processed. A claim that is not settled in time lapses, so that another owner can take the key.
//
// A claim is stored in a Redis key, which expires when the claim is no longer needed. The key's value is
// the text "OWNER REST". For a settled claim, REST is "settled". Otherwise REST is a number of
// milliseconds, and the claim lapses when the key's TTL falls to that number. For example, a claim with a
// TTL of 60,000 ms and a REST of 50,000 lapses in 10 seconds.

// rejectTaken is the common first part of the Lua scripts "claim" and "lookup". It returns early if the
// deduplication key has already been processed, or if another owner still has it reserved. Both scripts
// return two values. The first value is 0 for a free key, -1 for a processed key (a duplicate), and
// otherwise the milliseconds until the other owner's reservation lapses. The second value is the owner
// that holds the key.
const rejectTaken = `
local owner, rest = string.match(redis.call('GET', KEYS[1]) or '', '(%S+) (%S+)')
if rest == 'settled' then return {-1, owner} end
if owner and owner ~= ARGV[1] then
  local wait = redis.call('PTTL', KEYS[1]) - rest
  if wait > 0 then return {wait, owner} end
end`

var claim = redis.NewScript(rejectTaken + `
redis.call('SET', KEYS[1], ARGV[1] .. ' ' .. ARGV[2], 'PX', ARGV[3])
return {0, ''}`)

var lookup = redis.NewScript(rejectTaken + `
return {0, ''}`)

// The Lua script "settle" marks a deduplication key as processed, and "release" frees a key that is not
// processed yet. Both return 0 if the given owner does not hold the key.
var settle = redis.NewScript(`
local owner, rest = string.match(redis.call('GET', KEYS[1]) or '', '(%S+) (%S+)')
if owner ~= ARGV[1] then return 0 end
if rest ~= 'settled' then redis.call('SET', KEYS[1], ARGV[3] .. ' settled', 'PX', ARGV[2]) end
return 1`)

var release = redis.NewScript(`
local owner, rest = string.match(redis.call('GET', KEYS[1]) or '', '(%S+) (%S+)')
if owner ~= ARGV[1] or rest == 'settled' then return 0 end
return redis.call('DEL', KEYS[1])`)

// Claim implements [channel.Store].
func (s *store) Claim(ctx context.Context, c channel.Claim, t channel.Terms) (channel.Decision, error) {
	known := max(t.Window, t.Lapse)
	return decision(s.run(ctx, claim, c, (known - t.Lapse).Milliseconds(), known.Milliseconds()))
}

// Lookup implements [channel.ReadableStore]. It does not write, so it also works on a Redis replica and on
// a server whose memory is full.
func (s *store) Lookup(ctx context.Context, c channel.Claim) (channel.Decision, error) {
	return decision(s.run(ctx, lookup, c))
}

func decision(reply any, err error) (channel.Decision, error) {
	if err != nil {
		return channel.Decision{}, err
	}
	values, _ := reply.([]any)
	if len(values) != 2 {
		return channel.Decision{}, fmt.Errorf("the Redis server returned an unexpected reply: %v", reply)
	}
	wait, _ := values[0].(int64)
	text, _ := values[1].(string)
	var holder fsm.Owner
	if owner, err := hex.DecodeString(text); err == nil {
		copy(holder[:], owner)
	}
	switch {
	case wait == 0:
		return channel.Decision{Verdict: channel.Claimed}, nil
	case wait < 0:
		return channel.Decision{Verdict: channel.Duplicate, Holder: holder}, nil
	default:
		return channel.Decision{Verdict: channel.InFlight, RetryAfter: time.Duration(wait) * time.Millisecond, Holder: holder}, nil
	}
}

// Settle implements [channel.Store].
func (s *store) Settle(ctx context.Context, c channel.Claim, window time.Duration) error {
	as := cmp.Or(c.SettledAs, c.Owner)
	return held(s.run(ctx, settle, c, window.Milliseconds(), hex.EncodeToString(as[:])))
}

// Release implements [channel.Store].
func (s *store) Release(ctx context.Context, c channel.Claim) error {
	return held(s.run(ctx, release, c))
}

func held(reply any, err error) error {
	if err == nil && reply == int64(0) {
		return channel.ErrClaimLost
	}
	return err
}

func (s *store) run(ctx context.Context, script *redis.Script, c channel.Claim, terms ...any) (any, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	key := prefix + c.Channel + ":" + hex.EncodeToString(c.Key[:])
	reply, err := script.Run(ctx, s.client, []string{key}, append([]any{hex.EncodeToString(c.Owner[:])}, terms...)...).Result()
	switch {
	case errors.Is(err, redis.ErrClosed):
		err = fsm.ErrClosed
	case unchanged(err):
		err = notApplied{explained(err)}
	}
	return reply, err
}

// notApplied marks the error of an operation that has changed nothing.
type notApplied struct{ error }

func (e notApplied) Unwrap() []error { return []error{e.error, fsm.ErrNotApplied} }

// unchanged reports whether a failed operation certainly changed nothing, because the server
// rejected it or was not reached.
func unchanged(err error) bool {
	var refused redis.Error
	var op *net.OpError
	return errors.As(err, &refused) || errors.As(err, &op) && op.Op == "dial"
}
