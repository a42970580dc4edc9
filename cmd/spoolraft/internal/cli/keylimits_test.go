package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
)

func TestKeysWithLimitsAreListed(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("key create plain --scopes read")
	s.prints("key list", "CREATED LAST USED")
	s.ok("key create billing --scopes send --queues invoices,billing-* --expires 2999-01-01T01:00:00+01:00")
	s.prints("key list", "never all all never")
	s.prints("key list", "never invoices,billing-* none 2999-01-01T00:00:00Z")
	s.exits(exit.Refused, "Another API key is named plain", "", "key create plain --scopes read")
	s.exits(exit.Refused, "use --queues", "", "key create other --scopes read --spools invoices")
	s.exits(exit.Usage, "--expires must not be empty", "", "key create other --scopes read --expires=")
	s.exits(exit.Usage, "--queues must not be empty", "", "key create other --scopes read --queues=")
}

func TestAKeyFileGetsLimitsAndNoSecondName(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "keys")
	if err := os.WriteFile(file, []byte("# It once had name=shop\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	create := strings.Fields("key create shop --scopes send --queues a*,b --topics t --expires 2999-01-01T00:00:00Z --file " + file)
	first, second := runAlone("", create), runAlone("", create)
	text, err := os.ReadFile(file)
	if first.code != exit.Done || !strings.Contains(second.stderr, "has a key named shop") || err != nil {
		t.Fatalf("%+v, then %+v (%v)", first, second, err)
	}
	if strings.Count(string(text), " scopes=send queues=a*,b topics=t expires=2999-01-01T00:00:00Z name=shop\n") != 1 {
		t.Errorf("the file has:\n%s", text)
	}
}

func TestAnExpiryIsALifetimeOrAFutureTime(t *testing.T) {
	now := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	for text, want := range map[string]time.Duration{
		"90d": 90 * 24 * time.Hour, "1h": time.Hour, "2027-01-01T02:00:00+01:00": time.Hour,
		"": 0, "90": 0, "0d": 0, "-1h": 0, "2028-01-01": 0, "2026-01-01T00:00:00Z": 0,
	} {
		if at, err := parseExpiry(text, now); (err == nil) != (want != 0) || err == nil && at.Sub(now) != want {
			t.Errorf("%q: %v, %v", text, at, err)
		}
	}
}
