package sqs

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"net/url"
	"strings"
	"uuid"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/format"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/wire"
)

const (
	maxNameLength = 80
	fifoSuffix    = ".fifo"
	// nativeFIFOSuffix replaces fifoSuffix in spoolraft's own (native) queue names, which cannot contain a
	// period.
	nativeFIFOSuffix = ":fifo"
	defaultAccount   = "000000000000"
	defaultRegion    = "us-east-1"
)

// validWord reports whether s is 1 to 80 letters, digits, hyphens and underscores.
func validWord(s string) bool {
	return len(s) <= maxNameLength && fsm.ValidName(s) && !strings.Contains(s, ":")
}

// nativeName returns the native name of an SQS queue, or "" if the name is invalid.
func nativeName(name string) string {
	switch base, fifo := strings.CutSuffix(name, fifoSuffix); {
	case len(name) > maxNameLength || !validWord(base):
		return ""
	case fifo:
		return base + nativeFIFOSuffix
	}
	return name
}

// awsName returns the name that AWS clients use for a native queue or topic. It does not check that the
// result is a valid AWS name.
func awsName(native string) string {
	if base, fifo := strings.CutSuffix(native, nativeFIFOSuffix); fifo {
		return base + fifoSuffix
	}
	return native
}

func isFIFO(native string) bool { return strings.HasSuffix(native, nativeFIFOSuffix) }

// accountOf returns the 12 digits that stand for a spool in ARNs.
func accountOf(spool string) string {
	if spool == fsm.DefaultSpool {
		return defaultAccount
	}
	sum := sha256.Sum256([]byte(spool))
	return fmt.Sprintf("%012d", 1+binary.BigEndian.Uint64(sum[:])%999_999_999_999)
}

// accountOf is like the function of that name, but knows [Adapter.Account].
func (c *Call) accountOf(spool string) string {
	if spool == fsm.DefaultSpool && c.account != "" {
		return c.account
	}
	return accountOf(spool)
}

// isAccountOf is like [IsAccountOf], but also accepts [Adapter.Account].
func (c *Call) isAccountOf(spool, account string) bool {
	return IsAccountOf(spool, account) || spool == fsm.DefaultSpool && account == c.accountOf(spool)
}

// queueURL returns the URL of a queue in the call's spool.
func (c *Call) queueURL(native string) string {
	base, spool := c.adapter.BaseURL, c.Spool
	switch {
	case base != "":
	case c.HTTP.TLS != nil:
		base = "https://" + c.HTTP.Host
	default:
		base = "http://" + c.HTTP.Host
	}
	if spool == fsm.DefaultSpool {
		spool = c.accountOf(spool)
	}
	return base + "/" + spool + "/" + awsName(native)
}

// parseQueueURL extracts the spool and the queue name from a queue URL, a path or a bare name. The spool
// is "" if the text names only a queue.
func parseQueueURL(text string) (spool, name string, ok bool) {
	if _, rest, found := strings.Cut(text, "://"); found {
		_, text, _ = strings.Cut(rest, "/")
	}
	text, _, _ = strings.Cut(text, "?")
	text, err := url.PathUnescape(strings.Trim(text, "/"))
	spool, name, found := strings.Cut(text, "/")
	if !found {
		spool, name = "", spool
	}
	if spool == defaultAccount {
		spool = fsm.DefaultSpool
	}
	return spool, name, err == nil && name != "" && !strings.Contains(name, "/")
}

// arn returns the ARN of a queue in the call's spool.
func (c *Call) arn(native string) string { return c.arnIn(wire.SQS, native) }

func (c *Call) arnIn(service wire.Service, native string) string {
	region := c.Region
	if !validWord(region) {
		region = defaultRegion
	}
	return "arn:aws:" + service.String() + ":" + region + ":" + c.accountOf(c.Spool) + ":" + awsName(native)
}

// plainARN returns an ARN that a client gave, or "" if its partition or region is not fit to be stored and
// repeated.
func plainARN(arn string) string {
	if parts := strings.SplitN(arn, ":", 5); len(parts) < 5 || !validWord(parts[1]) || !validWord(parts[3]) {
		return ""
	}
	return arn
}

// parseARN returns the account and the native name of a queue's ARN. The name is "" if the
// ARN is invalid.
func parseARN(arn string) (account, native string) {
	account, name := splitARN(wire.SQS, arn)
	return account, nativeName(name)
}

// splitARN returns the account and the resource of an ARN. Both are empty if arn is not an ARN of the
// given service.
func splitARN(service wire.Service, arn string) (account, resource string) {
	parts := strings.SplitN(arn, ":", 6)
	if len(parts) != 6 || parts[0] != "arn" || parts[2] != service.String() {
		return "", ""
	}
	return parts[4], parts[5]
}

// IsAccountOf reports whether account, which comes from an ARN or a queue URL, identifies the given spool.
// Normally a URL contains the spool's name, and an ARN contains a 12-digit account number derived from
// that name. IsAccountOf accepts either form, because some clients build a URL from an ARN or the reverse.
func IsAccountOf(spool, account string) bool { return account == spool || account == accountOf(spool) }

// Subject returns the spool (the namespace of queues) and the queue that a request appears to refer to. It
// returns the name that the queue has in the /v1 API, or "" if the request names no queue. Subject does
// not consider the request's API key, so the result is only a guess.
func (c *Call) Subject() (spool, queue string) {
	spool, name, _ := parseQueueURL(cmp.Or(c.Request.QueueURL, c.Request.QueueName, c.HTTP.URL.EscapedPath()))
	_, source := parseARN(c.Request.SourceArn)
	return cmp.Or(spool, fsm.DefaultSpool), cmp.Or(source, nativeName(name))
}

// messageID formats an id as a UUID.
func messageID(id fsm.StableID) string { return format.StableUUID(id).String() }

// ParseMessageID reverses [messageID].
func ParseMessageID(text string) (fsm.StableID, bool) {
	raw, err := uuid.Parse(text)
	if err != nil {
		return fsm.StableID{}, false
	}
	high := binary.BigEndian.Uint64(raw[:])
	low := binary.BigEndian.Uint64(raw[8:])
	id := fsm.StableID{Queue: high>>16<<12 | high&0xFFF, Message: low & (1<<62 - 1)}
	return id, id != fsm.StableID{} && strings.EqualFold(messageID(id), text)
}

// validUUID accepts only the form with hyphens and nothing around it.
func validUUID(s string) bool {
	_, err := uuid.Parse(s)
	return err == nil && len(s) == 36
}

func sequenceNumber(id fsm.MessageID) string { return fmt.Sprintf("%020d", id.Message) }
