package schedule

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

func unix(t *testing.T, text string) int64 {
	t.Helper()
	at, err := time.Parse("2006-01-02T15:04", text)
	must(t, err)
	return at.Unix()
}

func TestNextTicks(t *testing.T) {
	for _, x := range []struct{ cron, zone, times string }{ // The first time is the start. All are in UTC.
		{"@weekly", "UTC", "2027-01-01T00:00 2027-01-03T00:00 2027-01-10T00:00"},
		{"0 0 * * 7", "UTC", "2027-01-01T00:00 2027-01-03T00:00"},
		{"0 9 * Feb SAT-sun", "UTC", "2027-01-01T00:00 2027-02-06T09:00 2027-02-07T09:00 2027-02-13T09:00"},
		{"5/30,09-20/10 1 * * *", "UTC", "2027-01-01T01:05 2027-01-01T01:09 2027-01-01T01:19 2027-01-01T01:35 2027-01-02T01:05"},
		{"0 0 13 * fri", "UTC", "2027-01-01T00:00 2027-01-08T00:00 2027-01-13T00:00"},
		{"0 0 */2 * fri", "UTC", "2027-01-01T00:00 2027-01-15T00:00"},
		{"0 0 29 2 *", "Europe/Berlin", "2096-03-01T00:00 2104-02-28T23:00"},
		{"30 2 * * *", "Europe/Berlin", "2027-03-27T01:30 2027-03-28T01:00 2027-03-29T00:30"},
		{"30 2 * * *", "Europe/Berlin", "2027-10-30T00:30 2027-10-31T00:30 2027-11-01T01:30"},
		{"30 * * * *", "Europe/Berlin", "2027-10-31T00:00 2027-10-31T00:30 2027-10-31T01:30"},
	} {
		c, err := Timing{Cron: x.cron, TimeZone: x.zone}.compile()
		must(t, err)
		times := strings.Fields(x.times)
		for i, want := range times[1:] {
			if got := c.next(unix(t, times[i])); got != unix(t, want) {
				t.Errorf("%q in %s after %s: got %s, want %s", x.cron, x.zone, times[i], formatTick(got), want)
			}
		}
	}
}

// TestClockChanges compares the ticks with those of a scan that looks at the wall clock every minute.
func TestClockChanges(t *testing.T) {
	for zone, days := range map[string]string{
		"America/New_York":    "2027-03-14 2027-11-07 2028-12-31 2040-12-31 2041-03-10",
		"America/Santiago":    "2024-04-07 2024-09-08", // The clock changes at midnight.
		"Australia/Lord_Howe": "2027-04-04 2027-10-03", // It changes by half an hour.
		"Pacific/Apia":        "2011-04-02 2011-12-30", // December 30 was skipped.
	} {
		for _, text := range []string{"*/15 * * * *", "10 0-23 * * *", "30 2 * * *", "*/20 1-3 * * *", "45 1,23 * * *", "@daily", "0 12 30 * *", "0 * * * sun"} {
			c, err := Timing{Cron: text, TimeZone: zone}.compile()
			must(t, err)
			for date := range strings.FieldsSeq(days) {
				from := unix(t, date+"T00:00") - 2*day
				until := from + 4*day
				ticks := scan(c, from, until)
				for at := from; at < until; at += 5 * minute {
					for _, after := range []int64{at, at + 5*minute - 1} {
						i, _ := slices.BinarySearch(ticks, after+1)
						if got := c.next(after); i < len(ticks) && got != ticks[i] || i == len(ticks) && got <= until {
							t.Fatalf("%q in %s after %s: the scan's next tick is not %s", text, zone, formatTick(after), formatTick(got))
						}
					}
				}
			}
		}
	}
}

func scan(c clock, from, until int64) (ticks []int64) {
	selected := func(wall int64) bool {
		t := time.Unix(wall, 0).UTC()
		return c.cron.selectsDay(t) && c.cron.hours.has(t.Hour()) && c.cron.minutes.has(t.Minute())
	}
	highest := from + c.offset(from)
	for at := from + minute; at <= until; at += minute {
		wall, passed := at+c.offset(at), false
		for highest < wall {
			highest += minute
			passed = passed || selected(highest)
		}
		if hourly := c.cron.hours == allHours; hourly && selected(wall) || !hourly && passed {
			ticks = append(ticks, at)
		}
	}
	return ticks
}

func TestMistakesNameTheField(t *testing.T) {
	for text, want := range map[string]string{
		"": "has 0", "0 0 0 * * *": "has 6", "@reboot": "known names", "0 0 30 2 *": "never ticks",
		"60 * * * *": "the minute must", "*/90 * * * *": "the minute must have a step", "*/0 * * * *": "step", "1,,2 * * * *": "the minute",
		"* 22-2 * * *": "the hour", "* 1- * * *": "the hour", "* * 0 * *": "the day of the month", "* * L-2 * *": "only a plain L", "* * 15L * *": "29L, 30L and 31L",
		"0 12 * * ? *": "EventBridge, remove the year", "cron(0 12 ? * MON *)": "EventBridge, remove the year", "0 12 * * * *": "or the year",
		"0 0 12 * * ?": "from Quartz", "0 12 ? * mon": "write *", "0 0 * * fri#2": "only a plain L", "CRON_TZ=Asia/Tokyo 0 6 * * *": "time zone",
		"* * * 13 *": "the month", "* * * * 8": "the day of the week", "* * * * 8-0": "the day of the week",
	} {
		if err := (Timing{Cron: text, TimeZone: "UTC"}).Check(); err == nil || !strings.HasPrefix(err.Error(), "cron ") || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
	for _, zone := range []string{"", "Local", "localtime", "Berlin", "Europe", "+02:00", "Europe/../UTC"} {
		if err := (Timing{Cron: "@daily", TimeZone: zone}).Check(); err == nil || !strings.HasPrefix(err.Error(), "timeZone ") {
			t.Errorf("%q: got %v", zone, err)
		}
	}
}

func TestTheLastDayOfAMonth(t *testing.T) {
	for field, days := range map[string]string{
		"15,L":    "01-31 02-15 02-29 03-15 03-31 04-15 04-30",
		"29L":     "01-29 02-29 03-29",
		"30L":     "01-30 02-29 03-30 04-30",
		"31l":     "01-31 02-29 03-31 04-30",
		"29L,30L": "01-29 01-30 02-29 03-29",
	} {
		c, err := Timing{Cron: "0 18 " + field + " * *", TimeZone: "Asia/Tokyo"}.compile()
		must(t, err)
		tick := unix(t, "2028-01-20T00:00")
		for day := range strings.FieldsSeq(days) {
			tick = c.next(tick)
			if formatTick(tick) != "2028-"+day+"T09:00:00Z" {
				t.Errorf("%s: got %s, want %s", field, formatTick(tick), day)
			}
		}
	}
}

func TestADayOrTheLastTicksOnceInEveryMonth(t *testing.T) {
	zone, err := time.LoadLocation("Asia/Tokyo")
	must(t, err)
	for date := 29; date <= 31; date++ {
		c, err := Timing{Cron: fmt.Sprintf("0 9 %dL * *", date), TimeZone: zone.String()}.compile()
		must(t, err)
		tick := unix(t, "2095-01-02T00:00") // 2096 is a leap year, and 2100 is not.
		for month := time.January; month <= 72; month++ {
			last := time.Date(2095, month+1, 0, 0, 0, 0, 0, time.UTC).Day()
			tick = c.next(tick)
			if want := time.Date(2095, month, min(date, last), 9, 0, 0, 0, zone); tick != want.Unix() {
				t.Fatalf("%dL: got %s, want %s", date, formatTick(tick), want)
			}
		}
	}
}
