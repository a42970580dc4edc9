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

	"github.com/gomodule/redigo/redis"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/fsm"
)

// prefix begins the name of every Redis key.
const prefix = "spoolraft:"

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
	{"MOVED ", errors.New("the Redis server is a replica or one shard of a Redis Cluster: connect to a primary that holds all keys")},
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
type store struct{ pool *pool }

// Open implements [channel.OpenStore]. If the connection is lost later, the next operation
// reconnects.
func Open(ctx context.Context, url string) (channel.RemoteStore, error) {
	server, err := endpointAt(url)
	if err != nil {
		return nil, err
	}
	s := &store{newPool(server)}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if err = s.greet(ctx); err != nil {
		s.Close()
		if server.tls != nil && respondsWithoutTLS(server) {
			return nil, errors.New("the Redis server responds without TLS on this port: use its TLS port, or redis://")
		}
		return nil, err
	}
	return s, nil
}

// greet checks that the server responds, accepts the user's credentials, and is not one shard of a Redis
// Cluster. It succeeds even if the user lacks permission for PING or CLUSTER INFO.
func (s *store) greet(ctx context.Context) error {
	switch _, err := s.pool.do(ctx, "PING"); {
	case err == nil, strings.Contains(err.Error(), "NOPERM ") && strings.Contains(err.Error(), "'ping'"):
	case isReply(err):
		return explained(err)
	default:
		return fmt.Errorf("the Redis server does not respond: %w", err)
	}
	if info, err := redis.String(s.pool.do(ctx, "CLUSTER", "INFO")); err == nil && masters(info) > 1 {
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
func respondsWithoutTLS(server endpoint) bool {
	c, err := net.DialTimeout(server.Network, server.Address, timeout)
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
func (s *store) Close() error { return s.pool.close() }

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

var claim = redis.NewScript(1, rejectTaken+`
redis.call('SET', KEYS[1], ARGV[1] .. ' ' .. ARGV[2], 'PX', ARGV[3])
return {0, ''}`)

var lookup = redis.NewScript(1, rejectTaken+`
return {0, ''}`)

// The Lua script "settle" marks a deduplication key as processed, and "release" frees a key that is not
// processed yet. Both return 0 if the given owner does not hold the key.
var settle = redis.NewScript(1, `
local owner, rest = string.match(redis.call('GET', KEYS[1]) or '', '(%S+) (%S+)')
if owner ~= ARGV[1] then return 0 end
if rest ~= 'settled' then redis.call('SET', KEYS[1], ARGV[3] .. ' settled', 'PX', ARGV[2]) end
return 1`)

var release = redis.NewScript(1, `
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
	text, _ := values[1].([]byte)
	var holder fsm.Owner
	if owner, err := hex.DecodeString(string(text)); err == nil {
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
	key := prefix + c.Channel + ":" + hex.EncodeToString(c.Key[:])
	args := append([]any{key, hex.EncodeToString(c.Owner[:])}, terms...)
	reply, err := s.pool.use(ctx, func(conn redis.Conn) (any, error) { return script.Do(conn, args...) })
	if isReply(err) {
		err = explained(err)
	}
	return reply, err
}
