package cli

import (
	"errors"
	"math"
	"regexp"
	"strconv"
	"strings"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/fsm"
)

// The console's forms.js repeats these constants and [ceilingOf].
const (
	// catchUpMicros is how late consumers may come for their tokens without lowering the rate.
	catchUpMicros = 40_000
	// marginMicros lengthens the period, because some deliveries take longer to arrive than others.
	marginMicros = 20_000
)

// rateFlag is the flag for a queue's delivery rate limit.
type rateFlag client.RateLimit

// perPeriod matches a rate limit in the web console's notation, such as "14/s" or "600/m burst 50".
var perPeriod = regexp.MustCompile(`^(\d+(?:\.\d+)?) */ *([smh])(?: +burst +(\d+))?$`)

var periodMicros = map[string]float64{"s": 1e6, "m": 60e6, "h": 3600e6}

var errRate = errors.New("must be a rate from 1/h to 1000000/s, such as 14/s, 600/m or '100/s burst 500', an interval as MICROSECONDS:BURST, or off")

// Set parses the flag.
func (r *rateFlag) Set(text string) error {
	if text == "off" {
		*r = rateFlag{}
		return nil
	}
	limit, err := parseRate(text)
	if err != nil || limit.IntervalMicros < 1 || limit.Burst < 1 {
		return errRate
	}
	*r = limit
	return nil
}

func parseRate(text string) (rateFlag, error) {
	found := perPeriod.FindStringSubmatch(text)
	if found == nil {
		every, burst, _ := strings.Cut(text, ":")
		interval, err1 := strconv.ParseInt(every, 10, 64)
		tokens, err2 := strconv.Atoi(burst)
		return rateFlag{IntervalMicros: interval, Burst: tokens}, errors.Join(err1, err2)
	}
	count, _ := strconv.ParseFloat(found[1], 64) // An overflow gives infinity, which is out of range.
	period := periodMicros[found[2]]
	interval := period / count
	if interval < 1 || interval > fsm.MaxRecvIntervalMicros {
		return rateFlag{}, errRate
	}
	if found[3] == "" {
		return ceilingOf(count, period), nil
	}
	tokens, err := strconv.Atoi(found[3])
	return rateFlag{IntervalMicros: int64(math.Round(interval)), Burst: tokens}, err
}

// ceilingOf returns a token bucket that allows at most count deliveries in any period, which is in microseconds.
// A period can see a full bucket and every new token but the last, so the burst comes out of the count.
func ceilingOf(count, period float64) rateFlag {
	spare := math.Floor(count * catchUpMicros / period)
	interval := math.Ceil((period + marginMicros) / (count - spare))
	return rateFlag{IntervalMicros: int64(min(interval, fsm.MaxRecvIntervalMicros)), Burst: 1 + int(spare)}
}

// String returns "", so that help shows no default.
func (*rateFlag) String() string { return "" }

// Type returns the placeholder that help shows for the value.
func (*rateFlag) Type() string { return "limit" }
