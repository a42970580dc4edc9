package parts

import (
	"strings"
	"testing"
)

func TestOnlyWhatVariesIsMasked(t *testing.T) {
	for _, c := range []struct{ page, same, different string }{
		{"at 2027-01-02T23:53:11Z: 2 messages", "at 2031-05-06T01:02:03.45Z: 2 messages", "at 2027-01-02T23:53:11Z: 3 messages"},
		{"2035-03-01T08:00:00Z  a", "2035-03-01T08:00:00Z   a", "2035-03-01T09:00:00Z  a"},
		{"x-20270102T235311Z.backup", "x-20280304T000000Z.backup", "x-.backup"},
		{"74a0b04e-78bb-85e7-83d8-cb6eb1446402", "00000000-1111-85e7-83d8-cb6eb1446401", "cb6eb1446402"},
		{"76332166c177  1-1", "123456789012  1-1", "76332166c177  1-2"},
		{"1099511627776  bytes", "1099511627776   bytes", "1099511627777  bytes"},
		{"srk_H8MMDMEHWUWRLxwlpxoK", "srk_c1m0oZdl5eAyy3-vfYgHY", "srk_"},
		{"Lease   AQEBAax4vqL-S2w6KwkjLg", "Lease  AQECAVjyzP_CmoXyRZx2jw", "Lease   -"},
		{`{"lease":"AQEBAax4vqL-S2w6KwkjLg"}`, `{"lease":"AQECAVjyzP_CmoXyRZx2jw"}`, `{"lease":""}`},
		{"5m, in 1.2s, 3s ago", "5m, in 870ms, 1m2s ago", "6m, in 1.2s, 3s ago"},
		{"entry 9 of term 2: 1 queues", "entry 12 of term 3: 1 queues", "entry 9 of term 2: 2 queues"},
		{"n3 leads.  ", "n3 leads.   ", "n2 leads.  "},
		{"a ...  b\n...", "a x   b\nc\nd", "a x\ny  b"},
		{"a  b", "a   b", "a  b\nc"},
	} {
		if !matches(c.page+"\n", c.same+"\n") {
			t.Errorf("%q does not match %q", c.page, c.same)
		}
		if matches(c.page+"\n", c.different+"\n") {
			t.Errorf("%q matches %q", c.page, c.different)
		}
		if !strings.Contains(c.page, "...") && matchesExactly(c.page+"\n", c.same+"\n") {
			t.Errorf("%q matches %q exactly", c.page, c.same)
		}
	}
}

func TestAStatusKeepsItsCountsAndStates(t *testing.T) {
	const page = `Cluster c825a830ccd2d5ee goes on: n1 leads, 2 of 3 voters are well, 0 more may fail.
NODE  ROLE    STATE                LAG  APPLIED  CLOCK  VERSION  PEER           MEMORY  DISK
n1    leader  up                   0    120      0s     0.9.0    10.0.0.1:7000  1%      75%
n2    voter   up                   0    120      0s     0.9.0    10.0.0.2:7000  1%      75%
n3    voter   not heard of for 9s  -    -        -      -        10.0.0.3:7000  -       -
`
	otherRun := strings.NewReplacer("c825", "0f0f", "n1 leads", "n2 leads", "n1    leader", "n1    voter", "n2    voter", "n2    leader",
		"0    120", "2    7", "0s", "-2ms", "0.9.0", "1.0.0", "75%", "8%", "9s", "1m1s").Replace(page)
	if !matches(page, otherRun) {
		t.Errorf("the page does not match\n%s", otherRun)
	}
	for from, to := range map[string]string{
		"2 of 3": "3 of 3", "0 more": "1 more", "goes on": "is well", "up ": "not reached ", "leader": "voter", "n2    voter": "n2    leader",
		"n3    voter": "n3    joining", "120": "-", "9s  -": "9s  0", "n3": "n4", ":7000": ":7001", "LAG": "LAGS", "  75%": "",
	} {
		if matches(page, strings.Replace(page, from, to, 1)) {
			t.Errorf("the page matches a status with %q in place of %q", to, from)
		}
	}
}

func TestOmittedOutputAndExitCodes(t *testing.T) {
	for _, c := range []struct {
		step      step
		got, code string
		ok        bool
	}{
		{step{command: "a\n"}, "text\n", "0", true},
		{step{command: "a\n"}, "", "1", false},
		{step{command: "a\n", want: "text\n"}, "text\n", "1", true},
		{step{command: "a\n", want: "text\n"}, "", "0", false},
		{step{command: "a # exits with 3\n"}, "text\n", "3", true},
		{step{command: "a # exits with 3\n", want: "text\n"}, "text\n", "0", false},
		{step{command: Silent(t, "$ a\n")}, "", "1", true},
		{step{command: Silent(t, "$ a\n")}, "text\n", "0", false},
		{step{command: "a\n", isHidden: true}, "", "1", true},
		{step{command: "a\n", isHidden: true}, "text\n", "0", false},
		{step{command: "a\n", want: "entry 1\n", isHidden: true}, "entry 2\n", "0", false},
	} {
		if err := c.step.verify(c.got, c.code); (err == nil) != c.ok {
			t.Errorf("%+v with the output %q and the exit code %s: %v", c.step, c.got, c.code, err)
		}
	}
}

func TestPortsThatTheTestDoesNotHoldAreFound(t *testing.T) {
	for command, want := range map[string]bool{
		"curl localhost:8080/readyz": true, "curl 127.0.0.1:808$1": true, "spoolraft dev --faults &": true,
		"spoolraft dev --listen 127.0.0.1:30010 &": false, "cli --api http://n1:8080": false,
	} {
		if usesDefaultPort(command) != want {
			t.Errorf("%s: want %v", command, want)
		}
	}
}
