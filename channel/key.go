package channel

import (
	"net/url"
	"regexp"
	"strings"
)

// key returns the idempotency key of a delivery, or "" if it is not to be deduplicated.
func (ch *Channel) key(d *Delivery) (string, error) {
	switch dedup := ch.config.Deduplication; {
	case dedup == nil:
		return "", nil
	case dedup.Member != "":
		return dedup.Member.keyIn(d.event())
	case dedup.Header == "":
		return ch.providersKey(d)
	case d.Record == nil:
		return dedup.keyOf(d.Header.Values(dedup.Header))
	case d.Record.Key != nil && len(d.Record.Key) == 0: // reject an empty key, because all records with an empty key would count as duplicates of each other
		return "", badKey("is empty")
	default:
		return string(d.Record.Key), nil
	}
}

// providersKey returns the id that the channel's provider has given to an event, or "" for a delivery without one, such as
// a slash command or a Kafka record.
func (ch *Channel) providersKey(d *Delivery) (string, error) {
	if d.Record != nil {
		return "", nil
	}
	sources := ch.config.Signature.form().keys
	for _, source := range sources {
		if key := d.nameAt(source); key != "" {
			return key, nil
		}
	}
	if ch.config.Deduplication.Required {
		return "", badKey("is missing, and this channel requires " + sources[0])
	}
	return "", nil
}

// keyOf reads the key from the values of its header.
func (d *Deduplication) keyOf(values []string) (string, error) {
	switch {
	case len(values) == 0 && d.Required:
		return "", badKey("is missing, and this channel requires " + d.Header)
	case len(values) == 0:
		return "", nil
	case len(values) > 1:
		return "", badKey("is given more than once")
	}
	key := strings.Trim(values[0], " \t") // HTTP/1 trims a header's value, but HTTP/2 does not
	if d.QuotedKeys && strings.HasPrefix(key, `"`) {
		match := quotedString.FindStringSubmatch(key)
		if match == nil {
			return "", badKey("is not a valid quoted string")
		}
		key = unescaper.Replace(match[1])
	}
	switch {
	case key == "":
		return "", badKey("is empty")
	case len(key) > maxKeyBytes:
		return "", badKey("is longer than 256 bytes")
	}
	return key, nil
}

var (
	// quotedString matches a quoted string of RFC 9651, such as "abc". Parameters after the string, as in
	// "abc";x=1, are ignored.
	quotedString = regexp.MustCompile(`^"((?:[ !#-\[\]-~]|\\["\\])*)"(?:;.*)?$`)
	escaper      = strings.NewReplacer(`\`, `\\`, `"`, `\"`)
	unescaper    = strings.NewReplacer(`\\`, `\`, `\"`, `"`)
)

// keyValue returns the delivery's deduplication key as a valid HTTP header value. It escapes the key if
// necessary, because the key of a Kafka record can contain any bytes.
func (l *load) keyValue() string {
	key := l.key
	if !isFieldValue(key) || l.quoteKey && strings.ContainsFunc(key, func(r rune) bool { return r < ' ' || r > '~' }) {
		key = url.QueryEscape(key)
	}
	if l.quoteKey {
		return `"` + escaper.Replace(key) + `"`
	}
	return key
}
