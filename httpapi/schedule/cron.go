package schedule

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// set holds the numbers that a cron field selects, one bit for each.
type set uint64

func (s set) has(n int) bool { return s&(1<<n) != 0 }

const allHours set = 1<<24 - 1

// lastDays has the items that refer to the end of a month. Each selects its day, or the last day of a shorter month.
var lastDays = map[string]int{"l": 31, "29l": 29, "30l": 30, "31l": 31}

// cron is a parsed expression. It selects wall times, and knows nothing of time zones.
type cron struct {
	minutes, hours, days, months, weekdays set

	endOf     set  // the lengths of the months whose last day is selected
	eitherDay bool // as in crontab, one matching day field is enough if neither begins with *
}

type cronField struct {
	name      string
	low, high int
	words     []string // the names of the numbers from low on
}

var cronFields = [...]cronField{
	{"minute", 0, 59, nil},
	{"hour", 0, 23, nil},
	{"day of the month", 1, 31, nil},
	{"month", 1, 12, strings.Fields("jan feb mar apr may jun jul aug sep oct nov dec")},
	{"day of the week", 0, 7, strings.Fields("sun mon tue wed thu fri sat")},
}

var cronNames = map[string]string{
	"@hourly": "0 * * * *", "@daily": "0 0 * * *", "@midnight": "0 0 * * *", "@weekly": "0 0 * * 0",
	"@monthly": "0 0 1 * *", "@yearly": "0 0 1 1 *", "@annually": "0 0 1 1 *",
}

func parseCron(text string) (*cron, error) {
	text = strings.ToLower(strings.TrimSpace(text))
	if strings.HasPrefix(text, "cron_tz=") || strings.HasPrefix(text, "tz=") {
		return nil, errors.New("it cannot name a time zone; remove that prefix, and set the schedule's time zone instead")
	}
	if strings.HasPrefix(text, "@") {
		if text = cronNames[text]; text == "" {
			return nil, errors.New("the known names are @hourly, @daily, @weekly, @monthly and @yearly")
		}
	}
	fields := strings.Fields(text)
	if len(fields) != len(cronFields) {
		return nil, fmt.Errorf("it needs 5 fields (minute, hour, day of the month, month and day of the week), but has %d%s", len(fields), dialectHint(fields))
	}
	c := &cron{eitherDay: fields[2][0] != '*' && fields[4][0] != '*'}
	for i, to := range []*set{&c.minutes, &c.hours, &c.days, &c.months, &c.weekdays} {
		for item := range strings.SplitSeq(fields[i], ",") {
			if date, isLast := lastDays[item]; isLast && to == &c.days {
				c.days |= 1 << date
				c.endOf |= 1<<date - 1
			} else if err := cronFields[i].add(to, item); err != nil {
				return nil, fmt.Errorf("the %s %w%s", cronFields[i].name, err, itemHint(item))
			}
		}
	}
	c.weekdays |= c.weekdays >> 7 // Both 0 and 7 are Sunday.
	if c.first(0, longestGap) == longestGap {
		return nil, errors.New("it never ticks, because none of its months has that day of the month")
	}
	return c, nil
}

// dialectHint explains how to convert an expression that has the additional fields of Quartz, Spring or AWS.
func dialectHint(fields []string) string {
	if extra := len(fields) - len(cronFields); extra != 1 && extra != 2 {
		return ""
	}
	// With six fields, only the place of the ? for one of the days tells the dialects apart.
	steps := "to convert it from Quartz or Spring, remove the seconds at the start and any year at the end"
	switch hasSix := len(fields) == 6; {
	case hasSix && (fields[2] == "?" || fields[4] == "?"):
		steps = "to convert it from EventBridge, remove the year at the end"
	case hasSix && fields[3] != "?" && fields[5] != "?":
		steps = "remove the seconds at the start if it is from Quartz or Spring, or the year at the end if it is from EventBridge"
	}
	return "; " + steps + ", write * for ?, and write days of the week as names, because Sunday is 0 here"
}

// itemHint explains what to write instead of an invalid item that other dialects accept.
func itemHint(item string) string {
	switch {
	case item == "?":
		return "; write * instead of Quartz's ?"
	case strings.Contains(item, "#"), strings.HasSuffix(item, "w"), strings.Trim(item, "0123456789-") == "l":
		return "; of L, W and #, only a plain L, 29L, 30L and 31L in the day of the month are supported"
	}
	return ""
}

// add adds one item of a list to a set. The item is *, N or N-M, optionally followed by /STEP.
func (f *cronField) add(to *set, item string) error {
	span, stepText, stepped := strings.Cut(item, "/")
	low, high, step := f.low, f.high, 1
	if span != "*" {
		first, last, ranged := strings.Cut(span, "-")
		switch low = f.number(first); {
		case ranged && f.high == 7 && low > 0 && f.number(last) == 0: // as in sat-sun
		case ranged:
			high = f.number(last)
		case !stepped:
			high = low
		}
	}
	if low < f.low || high > f.high || low > high {
		return fmt.Errorf("must be *, or numbers and ascending ranges from %d to %d", f.low, f.high)
	}
	if stepped {
		// A longer step would not mean what it seems to: */90 in the minute field would tick hourly.
		if step, _ = strconv.Atoi(stepText); step < 1 || step > f.high-f.low+1 {
			return fmt.Errorf("must have a step from 1 to %d", f.high-f.low+1)
		}
	}
	for n := low; n <= high; n += step {
		*to |= 1 << n
	}
	return nil
}

// number returns the value of a number or a name, or -1.
func (f *cronField) number(text string) int {
	if i := slices.Index(f.words, text); i >= 0 {
		return f.low + i
	}
	if n, err := strconv.ParseUint(text, 10, 8); err == nil {
		return int(n)
	}
	return -1
}

const (
	minute = 60
	hour   = 60 * minute
	day    = 24 * hour

	// longestGap exceeds the 40 years that can pass before February 29 falls on the same day of the week.
	longestGap = 41 * 366 * day
)

// first returns the first selected wall time in [from, until), or else until. A wall time is a Unix time
// plus the zone's offset.
func (c *cron) first(from, until int64) int64 {
	for at := (from + minute - 1) / minute * minute; at < until; {
		switch t := time.Unix(at, 0).UTC(); {
		case !c.selectsDay(t):
			at += day - at%day
		case !c.hours.has(t.Hour()):
			at += hour - at%hour
		case !c.minutes.has(t.Minute()):
			at += minute
		default:
			return at
		}
	}
	return until
}

func (c *cron) selectsDay(t time.Time) bool {
	_, month, date := t.Date()
	byDate := c.days.has(date) || c.endOf.has(date) && t.AddDate(0, 0, 1).Day() == 1
	byWeekday := c.weekdays.has(int(t.Weekday()))
	return c.months.has(int(month)) && (byDate && byWeekday || c.eitherDay && (byDate || byWeekday))
}
