package redis

import (
	"errors"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/channel/storetest"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/redistest"
)

// documentedRules returns the Redis ACL rules that docs/reference/channels.md lists.
func documentedRules(t *testing.T) []string {
	page, err := os.ReadFile("../../docs/reference/channels.md")
	match := regexp.MustCompile(`(?m)^ACL SETUSER spoolraft on >PASSWORD (.*)$`).FindSubmatch(page)
	if match == nil {
		t.Fatalf("the reference has no ACL SETUSER command (%v)", err)
	}
	return strings.Fields(string(match[1]))
}

// openAs opens database 1 as a user with exactly these rules, on a server without cached scripts.
func openAs(t *testing.T, server *redistest.Server, admin *store, rules []string) (channel.RemoteStore, error) {
	command := []any{"SETUSER", "app", "reset", "on", ">secret"}
	for _, rule := range rules {
		command = append(command, rule)
	}
	admin.must(t, "ACL", command...)
	admin.must(t, "SCRIPT", "FLUSH")
	admin.flush(t)
	s, err := Open(t.Context(), "redis://app:secret@"+server.Address()+"/1")
	if err == nil {
		t.Cleanup(func() { s.Close() })
	}
	return s, err
}

func TestTheDocumentedPermissionsSuffice(t *testing.T) {
	server := redistest.Start(t)
	admin, err := Open(t.Context(), server.URL()+"/1")
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close()
	storetest.Run(t, func(t *testing.T) storetest.Harness {
		s, err := openAs(t, server, admin.(*store), documentedRules(t))
		if err != nil {
			t.Fatal(err)
		}
		if report, err := s.(*store).Evictions(t.Context()); err != nil || report.Warning != "" {
			t.Errorf("the eviction check gives %+v, %v", report, err)
		}
		return storetest.Harness{Store: s, Advance: func(d time.Duration) { advance(t, admin.(*store), d) }, Tick: time.Minute}
	})
}

func TestEachMissingPermissionIsReportedBeforeADelivery(t *testing.T) {
	server := redistest.Start(t)
	admin, rules := open(t, server), documentedRules(t)
	for i, rule := range rules {
		command, isCommand := strings.CutPrefix(rule, "+")
		if !isCommand || command == "info" { // a missing INFO permission only causes a warning; see TestAUserWithoutINFOGetsAWarning
			continue
		}
		s, err := openAs(t, server, admin, slices.Delete(slices.Clone(rules), i, i+1))
		if err == nil {
			owner := byte(0)
			err = channel.Try(t.Context(), s, func() fsm.Owner { owner++; return fsm.Owner{owner} })
		}
		if !errors.Is(err, channel.ErrAccessDenied) || !strings.Contains(err.Error(), strings.ToUpper(command)) {
			t.Errorf("without %s the store gives %v", command, err)
		}
	}
}
