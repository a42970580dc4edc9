package term

import (
	"errors"
	"strconv"
	"time"
)

var errSeconds = errors.New("must be whole seconds, like 90, 90s, 15m, 2h or 7d")

// Seconds is a duration flag in whole seconds, such as 90, 90s, 15m, 2h or 7d.
type Seconds time.Duration

// Set parses the flag.
func (s *Seconds) Set(text string) error {
	d, err := parseSeconds(text)
	if err != nil || d < 0 || d%time.Second != 0 {
		return errSeconds
	}
	*s = Seconds(d)
	return nil
}

// Whole returns the number of seconds.
func (s *Seconds) Whole() int { return int(time.Duration(*s) / time.Second) }

// String formats the value, which help shows as the default.
func (s *Seconds) String() string {
	if *s == 0 {
		return "0"
	}
	return time.Duration(*s).String()
}

// Type returns the placeholder that help shows for the value.
func (*Seconds) Type() string { return "seconds" }

func parseSeconds(text string) (time.Duration, error) {
	if n, err := strconv.ParseUint(text, 10, 31); err == nil {
		return time.Duration(n) * time.Second, nil
	}
	if days, ok := cutSuffixNumber(text, 'd'); ok {
		return time.Duration(days) * 24 * time.Hour, nil
	}
	return time.ParseDuration(text)
}

func cutSuffixNumber(text string, suffix byte) (uint64, bool) {
	if text == "" || text[len(text)-1] != suffix {
		return 0, false
	}
	n, err := strconv.ParseUint(text[:len(text)-1], 10, 15)
	return n, err == nil
}
