// Package duetime reads the delivery time of a message, for the API and the command line. Each error is the
// rest of a sentence whose subject is the header, field or flag.
package duetime

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"
)

const (
	// maxWait is how far ahead a delivery time may be. It covers any ten years.
	maxWait = 3653 * 24 * time.Hour
	// A Unix time in seconds from 2001 to 2286 lies in this range. Read as milliseconds, it is early in 1970.
	leastSeconds, mostSeconds = 1e9, 1e10 - 1

	expected = "must be an RFC 3339 time with an offset, such as 2027-03-01T09:00:00+01:00 or 2027-03-01T08:00:00Z"
)

var (
	errUnreadable = errors.New(expected)
	errNoOffset   = errors.New(expected + ". This one has no offset from UTC, so its time zone is unknown")

	// dateAndClock matches ISO 8601 and its relatives. Its last group is the rest, which should be the offset.
	dateAndClock = regexp.MustCompile(`^(\d{4})[-/]?(\d\d)[-/]?(\d\d)(?:[T ](\d\d):?(\d\d)(?::?(\d\d(?:[.,]\d+)?))? ?(.*))?$`)
	// Go and Java print the zone's name after the offset.
	numericOffset = regexp.MustCompile(`^([+-]\d\d)(?::?(\d\d))?(?: [A-Z]{3,5}| [+-]\d+|\[[^]]+])?$`)
	zeroOffset    = regexp.MustCompile(`^(?:Z|UTC|GMT)(?:\[[^]]+])?$`)
	// An abbreviation such as CST stands for several offsets.
	noOffset = regexp.MustCompile(`^[A-Z_/]*$`)

	mailAndHTTPLayouts = []string{"Mon, 2 Jan 2006 15:04:05 -0700", "Mon, 2 Jan 2006 15:04:05 GMT"}
)

// Parse reads a time that states its offset from UTC, and applies [Check] to it.
func Parse(text string) (time.Time, error) {
	at, err := time.Parse(time.RFC3339, text)
	if err != nil {
		if at, err = parseOtherSpelling(strings.ToUpper(strings.Join(strings.Fields(text), " "))); err != nil {
			return at, err
		}
	}
	return at, Check(Ms(at))
}

func parseOtherSpelling(text string) (time.Time, error) {
	parts := dateAndClock.FindStringSubmatch(text)
	if parts == nil {
		return parseAs(text, mailAndHTTPLayouts...)
	}
	offset, err := standardOffset(parts[7])
	if err != nil {
		return time.Time{}, err
	}
	date, clock := strings.Join(parts[1:4], "-"), parts[4]+":"+parts[5]+":"+cmp.Or(parts[6], "00")
	return parseAs(date+"T"+clock+offset, time.RFC3339)
}

func standardOffset(text string) (string, error) {
	switch parts := numericOffset.FindStringSubmatch(text); {
	case parts != nil:
		return parts[1] + ":" + cmp.Or(parts[2], "00"), nil
	case zeroOffset.MatchString(text):
		return "Z", nil
	case noOffset.MatchString(text):
		return "", errNoOffset
	}
	return "", errUnreadable
}

func parseAs(text string, layouts ...string) (time.Time, error) {
	for _, layout := range layouts {
		at, err := time.Parse(layout, text)
		if err == nil {
			return at, nil
		}
		if failure, ok := errors.AsType[*time.ParseError](err); ok {
			if field, impossible := strings.CutSuffix(failure.Message, " out of range"); impossible {
				return at, fmt.Errorf("is a time that does not exist, because its %s is out of range", strings.TrimPrefix(field, ": "))
			}
		}
	}
	return time.Time{}, errUnreadable
}

// Ms returns a Unix time in milliseconds. It rounds up, so that no message is delivered early.
func Ms(at time.Time) uint64 { return uint64(max(at.Add(time.Millisecond-1).UnixMilli(), 0)) }

// Check rejects a Unix time in milliseconds that is too far ahead, or was probably given in another unit.
func Check(ms uint64) error {
	switch {
	case ms > uint64(time.Now().Add(maxWait).UnixMilli()):
		return errors.New("is more than ten years ahead. If it comes from a Unix time, check that milliseconds were not taken for seconds")
	case leastSeconds <= ms && ms <= mostSeconds:
		return errors.New("is early in 1970, so a Unix time in seconds was probably taken for milliseconds")
	}
	return nil
}
