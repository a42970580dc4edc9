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

	// isoForm matches ISO 8601 and its relatives. Its last group is the rest, which should be the offset.
	isoForm = regexp.MustCompile(`^(\d{8}|\d{4}[-/]\d\d?[-/]\d\d?)(?:[T ](\d\d:?|\d:)(\d\d)(?::?(\d\d(?:[.,]\d+)?))? ?(.*))?$`)
	// wordForm has the same groups, for the dates of mail, HTTP and JavaScript, which name their month.
	wordForm = regexp.MustCompile(`^(?:[A-Z]{3},? )?((?:\d\d? [A-Z]{3}|[A-Z]{3} \d\d?) \d{4})(?: (\d\d?:)(\d\d)(?::(\d\d))? ?(.*))?$`)
	// The date command prints the year last.
	yearLast = regexp.MustCompile(`^([A-Z]{3} [A-Z]{3} \d\d?) (.+) (\d{4})$`)
	// Go, Java and JavaScript print the zone's name after the offset, and Go also its monotonic clock.
	numericOffset = regexp.MustCompile(`^(?:UTC|GMT)?([+-])(?:(\d\d)(\d\d)|(\d\d?)(?::(\d\d))?)(?: [A-Z]{3,5}| [+-]\d+|\[[^]]+]| \(.+\))?(?: M=\S+)?$`)
	zeroOffset    = regexp.MustCompile(`^(?:Z|UTC|GMT)(?:\[[^]]+])?$`)
	// An abbreviation such as CST stands for several offsets.
	noOffset = regexp.MustCompile(`^[A-Z_/]*$`)

	dateLayouts = []string{"2006-1-2", "2006/1/2", "20060102", "2 Jan 2006", "Jan 2 2006"}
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
	parts := isoForm.FindStringSubmatch(text)
	if parts == nil {
		parts = wordForm.FindStringSubmatch(yearLast.ReplaceAllString(text, "$1 $3 $2"))
	}
	if parts == nil {
		return time.Time{}, errUnreadable
	}
	date, dateErr := parseAs(parts[1], dateLayouts...)
	offset, offsetErr := standardOffset(parts[5])
	if err := cmp.Or(dateErr, offsetErr); err != nil {
		return time.Time{}, err
	}
	clock := fmt.Sprintf("%02s:%s:%02s", strings.TrimSuffix(parts[2], ":"), parts[3], parts[4])
	return parseAs(date.Format(time.DateOnly)+"T"+clock+offset, time.RFC3339)
}

func standardOffset(text string) (string, error) {
	switch parts := numericOffset.FindStringSubmatch(text); {
	case parts != nil:
		return fmt.Sprintf("%s%02s:%02s", parts[1], parts[2]+parts[4], parts[3]+parts[5]), nil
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
