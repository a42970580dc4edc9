package duetime

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

func TestEverySpellingMeansTheSameTime(t *testing.T) {
	dice := rand.New(rand.NewPCG(1, 2))
	pick := func(all ...string) string { return all[dice.IntN(len(all))] }
	for range 5000 {
		minutes := []int{0, 60, -480, 345, -210, 840}[dice.IntN(6)]
		want := time.UnixMilli(1.7e12 + dice.Int64N(1e11)).In(time.FixedZone(pick("CEST", "-03"), minutes*60))
		offsets := []string{"Z07:00", "-07:00", "-0700", "-0700 MST", "-0700 MST m=+9.9", "GMT-07:00", "Z07:00[Europe/Paris]"}
		if minutes%60 == 0 {
			offsets = append(offsets, "-07")
		}
		if minutes == 0 {
			offsets = append(offsets, "UTC", "GMT")
		}
		layout := pick("2006-01-02", "20060102", "2006/01/02", "2006-1-2") + pick("T", " ", "\u00a0") +
			pick("15:04", "15:04:05", "150405", "15:04:05.000000", "15:04:05,000") + pick("", " ") + pick(offsets...)
		if dice.IntN(10) == 0 {
			layout = pick(time.RFC1123Z, time.RubyDate, "Mon Jan 02 2006 15:04:05 GMT-0700 (Standard Time)")
		}
		if !strings.Contains(layout, "05") {
			want = want.Truncate(time.Minute)
		} else if !strings.Contains(layout, "000") {
			want = want.Truncate(time.Second)
		}
		text := want.Format(layout)
		text = pick(text, strings.NewReplacer("+01:00", "+1", " 09:", " 9:").Replace(text), strings.ToLower(text), " "+text+"\r\n")
		if got, err := Parse(text); err != nil || !got.Equal(want) {
			t.Fatalf("%q is %v (%v), want %v", text, got, err, want)
		}
	}
}

func TestErrorsNameTheirCause(t *testing.T) {
	for text, says := range map[string]string{
		"Mon, 01 Mar 2027 8:00":         "no offset",
		"2027-03-01":                    "no offset",
		"2027-03-01 09:00:00.5":         "no offset",
		"2027-03-01 09:00 CST":          "no offset",
		"2027-02-30T09:00:00Z":          "its day is",
		"Tue, 30 Feb 2027 09:00:00 GMT": "its day is",
		"2027-13-01 09:00+01":           "its month is",
		"2027-03-01 25:00+01":           "its hour is",
		"2027-03-01 09:00 PM +01":       "RFC 3339",
		"2027-03-01 09:00+01 PM":        "RFC 3339",
		"2027-03-01T09:00:00 01:00":     "RFC 3339",
		"01/03/2027 09:00+01:00":        "RFC 3339",
		"1803891600":                    "RFC 3339",
	} {
		if at, err := Parse(text); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%q is %v (%v), want an error with %q", text, at, err, says)
		}
	}
}
