package redis

import (
	"context"
	"strconv"
	"strings"

	"github.com/gomodule/redigo/redis"

	"github.com/spoolraft/spoolraft/channel"
)

// Evictions implements [channel.EvictingStore]. It uses INFO, because managed services
// commonly disable CONFIG.
func (s *store) Evictions(ctx context.Context) (channel.Evictions, error) {
	info, err := redis.String(s.pool.do(ctx, "INFO"))
	if err != nil && !isReply(err) {
		return channel.Evictions{}, err
	}
	policy := field(info, "maxmemory_policy")
	total, _ := strconv.ParseUint(field(info, "evicted_keys"), 10, 64)
	report := channel.Evictions{Total: total}
	switch {
	case policy == "":
		report.Warning = "Redis does not report whether it can evict keys: allow its user to run INFO"
	case policy != "noeviction" && field(info, "maxmemory") != "0":
		report.Possible = true
		report.Warning = "Redis can evict keys, which lets duplicates through: change its maxmemory-policy from " + policy + " to noeviction"
	}
	return report, nil
}

// field returns a value from the reply to INFO, or "" if it has none of that name.
func field(info, name string) string {
	_, rest, _ := strings.Cut(info, "\n"+name+":")
	value, _, _ := strings.Cut(rest, "\n")
	return strings.TrimSpace(value)
}
