package deploy

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"slices"
	"strconv"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/await"
)

func TestNodesJoinAndLeave(t *testing.T) {
	p := startStubs(t, false)
	ctx := context.Background()
	node, err := p.Add()
	must(t, err)
	must(t, p.Start(node))
	awaitAll(t, p)
	if node != "n4" || !slices.Equal(p.Nodes(), []string{"n1", "n2", "n3", "n4"}) {
		t.Errorf("%s was added to %v", node, p.Nodes())
	}
	if response, err := p.Transfer(ctx, "n2"); response != "200" || err != nil {
		t.Errorf("transfer: %s, %v", response, err)
	}

	if _, err := p.Retire(ctx, "n1", false); !errors.Is(err, ErrRefused) {
		t.Errorf("a refused removal: %v", err)
	}
	if !p.Running("n1") {
		t.Error("a node that was not removed is down")
	}

	byItself, err := p.Retire(ctx, "n2", false)
	if must(t, err); !byItself || p.Running("n2") || starts(p, "n2", "flushed") != 0 {
		t.Errorf("n2 ended by itself: %v, is up: %v, keeps data of %d starts", byItself, p.Running("n2"), starts(p, "n2", "flushed"))
	}
	must(t, p.Start("n2"))
	awaitAll(t, p)

	byItself, err = p.Retire(ctx, "n4", true)
	if must(t, err); !byItself || !slices.Equal(p.Nodes(), []string{"n1", "n2", "n3"}) {
		t.Errorf("n4 ended by itself: %v, %v are left", byItself, p.Nodes())
	}
	must(t, p.Start("n4")) // Another fault may try to start the removed node. That must do nothing, and return no error.
	if p.Running("n4") {
		t.Error("a node that has left for good was started")
	}
	if exits := p.Exits(); len(exits) > 0 {
		t.Errorf("exits that were asked for are reported: %v", exits)
	}
}

// A removed node normally exits by itself. This one is paused during its removal and cannot exit, so
// Retire must kill it.
func TestPausedRemovedNodeIsKilled(t *testing.T) {
	p := startStubs(t, false)
	must(t, p.Pause("n2", true))
	await.Until(t, "the signal has stopped n2", func() bool {
		state, err := exec.Command("ps", "-o", "stat=", "-p", strconv.Itoa(p.node("n2").cmd.Process.Pid)).Output()
		must(t, err)
		return slices.Contains(state, 'T')
	})
	byItself, err := p.Retire(context.Background(), "n2", false)
	if must(t, err); byItself || p.Running("n2") {
		t.Errorf("n2 ended by itself: %v, is up: %v", byItself, p.Running("n2"))
	}
	must(t, p.Start("n2"))
	awaitAll(t, p)
}

// instanceOf must return an instance id only if the id certainly belongs to the running node, so that
// Retire removes the right instance.
func TestInstanceOf(t *testing.T) {
	var view string
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, view) }))
	defer s.Close()
	const old, fresh = `{"name":"n1","instance":"old","role":"voter"}`, `{"name":"n1","instance":"new","role":"non-voter"}`
	for _, c := range []struct{ view, want string }{
		{`{"healthy":true,"nodes":[` + old + `,{"name":"n2","instance":"x","role":"leader"}]}`, "old"},
		{`{"healthy":false,"nodes":[` + old + `]}`, ""},
		{`{"healthy":true,"nodes":[{"name":"n1","instance":"new","role":"joining"}]}`, ""},
		{`{"healthy":true,"nodes":[` + old + `,` + fresh + `]}`, ""},
	} {
		view = c.view
		if got := instanceOf(context.Background(), s.URL, "n1"); got != c.want {
			t.Errorf("%s: %q, want %q", c.view, got, c.want)
		}
	}
}
