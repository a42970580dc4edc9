package server

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spoolraft/spoolraft/httpapi"
)

func TestHoldEndsWhenTheQuorumCanSpareTheNode(t *testing.T) {
	const never, staleChecks, uselessChecks, turnChecks = -1, 8, 4, 20
	well, needed := podView{others: 2, members: 3, mayFail: true}, podView{others: 1, members: 3}
	for name, tt := range map[string]struct {
		views  []podView // The last one repeats.
		checks int
	}{
		"all are well":                 {[]podView{well}, 1},
		"another pod is down":          {[]podView{needed}, never},
		"the other pod returns":        {[]podView{needed, needed, well}, 3},
		"a dead pod is still listed":   {[]podView{{others: 2, members: 3}}, never},
		"two of three are deleted":     {[]podView{{others: 1, members: 3, mayFail: true}}, never},
		"two of four are deleted":      {[]podView{{others: 2, members: 4, mayFail: true}}, never},
		"two of five are deleted":      {[]podView{{others: 3, members: 5, mayFail: true}}, 1},
		"DNS lags behind a scale-down": {[]podView{{others: 6, listed: true, members: 7, mayFail: true}, {others: 3, members: 7, mayFail: true}}, never},
		"only the container restarts":  {[]podView{{others: 2, listed: true, members: 3, mayFail: true}}, staleChecks + 1},
		"all are deleted":              {[]podView{{alone: true, members: 3}}, uselessChecks},
		"it was replaced":              {[]podView{{others: 3, replaced: true, members: 3}}, uselessChecks},
		"DNS fails":                    {[]podView{{members: 3, mayFail: true}}, never},
		"none is ready now and then":   {[]podView{{alone: true}, {alone: true}, needed, {alone: true}, {alone: true}, needed}, never},
		"DNS fails now and then":       {[]podView{{}, {}, needed, {}, {}, needed}, never},
		"this node is the broken one":  {[]podView{{others: 1, unready: true}}, uselessChecks},
		"this node is the slow one":    {[]podView{{others: 2, members: 3, faulty: true}}, 1},
		"it is slow, but needed":       {[]podView{{others: 1, first: true, members: 3, faulty: true}}, never},
		"it is the first of two":       {[]podView{{others: 1, first: true, members: 3, mayFail: true}}, turnChecks},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			var log strings.Builder
			checks := 0
			hold(ctx, slog.New(slog.NewTextHandler(&log, nil)), func() podView {
				checks++
				return tt.views[min(checks, len(tt.views))-1]
			})
			if ctx.Err() != nil {
				checks = never
			}
			explained := strings.Count(log.String(), "the quorum needs it") == 1 && strings.Count(log.String(), "the quorum may need it") == 1
			if checks != tt.checks || checks == never && !explained {
				t.Errorf("%s: the hold ended after %d checks, want %d\n%s", name, checks, tt.checks, &log)
			}
		})
	}
}

func TestHoldReportsFailedLookupsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		var log strings.Builder
		hold(ctx, slog.New(slog.NewTextHandler(&log, nil)), func() podView {
			return podView{members: 3, lookupError: context.DeadlineExceeded}
		})
		for _, text := range []string{"DNS does not say", "its time limit"} {
			if n := strings.Count(log.String(), text); n != 1 {
				t.Errorf("the log says %q %d times, want once", text, n)
			}
		}
	})
}

func TestOnlyOneDeletedPodIsFirst(t *testing.T) {
	for self, want := range map[string]podView{"a": {listed: true, alone: true}, "d": {others: 1, replaced: true}, "b": {others: 1, first: true}, "c": {others: 1}} {
		var got podView
		if got.place([]string{"127.0.0.1", self}, []string{"a"}, []string{"c", "a", "b"}); got != want {
			t.Errorf("%s: got %+v, want %+v", self, got, want)
		}
	}
}

func TestOnlyTheChartsServiceProvesAReplacement(t *testing.T) {
	for names, want := range map[string]bool{
		"q-ready q-nodes:7946": true, "q-ready.prod seed:7946 q-nodes.prod.svc:7946": true,
		"q-ready": false, "q-ready q-0.q-nodes:7946": false, "q-ready other-nodes:7946": false, "q q-nodes:7946": false,
	} {
		if all := strings.Fields(names); listsEveryPod(all[1:], all[0]) != want {
			t.Errorf("%s: want %v", names, want)
		}
	}
}

func TestHoldAsksTheNode(t *testing.T) {
	const (
		members = "spoolraft_member_reachable{member=\"n1\"} 1\nspoolraft_member_reachable{member=\"n2\"} 1\n"
		up      = "spoolraft_member_reachable{member=\"n10\"} 1\n"
		down    = "spoolraft_member_reachable{member=\"n10\"} 0\n"
		slow    = `spoolraft_cluster_fault{kind="disk_slow",member="n1",peer=""} 1`
		cut     = `spoolraft_cluster_fault{kind="link_down",member="n2",peer="n10"} 1`
	)
	for _, tt := range []struct {
		ready int
		line  string
		want  podView
	}{
		{200, up + "spoolraft_voters_may_fail 1", podView{members: 3, mayFail: true}},
		{200, down + "spoolraft_voters_may_fail 0", podView{members: 3}},
		{503, down + "spoolraft_voters_may_fail 0", podView{unready: true}},
		{200, up + "spoolraft_disk_full 0", podView{members: 3}},
		{200, up + "spoolraft_disk_full 1", podView{members: 3, faulty: true}},
		{200, up + slow, podView{members: 3, faulty: true}},
		{200, down + slow, podView{members: 3}},
		{200, up + `spoolraft_file_damaged{file="votes.db"} 1`, podView{members: 3, faulty: true}},
		{200, up + `spoolraft_cluster_fault{member="n2",kind="link_down",peer="n1"} 1`, podView{members: 3, faulty: true}},
		{200, up + "<html>", podView{}},
		{200, up + cut, podView{members: 3}},
		{200, up + slow + "\n" + cut, podView{members: 3}},
	} {
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.WriteHeader(map[string]int{"/readyz": tt.ready, "/metrics": http.StatusOK}[r.URL.Path])
			for _, name := range []string{"member_reachable", "voters_may_fail", "disk_full", "cluster_fault", "file_damaged"} {
				fmt.Fprintf(w, "# TYPE spoolraft_%s gauge\n", name)
			}
			fmt.Fprintln(w, members+tt.line)
		}))
		if got := viewOf(node.URL, "n1"); got != tt.want {
			t.Errorf("%+v: got %+v", tt, got)
		}
		node.Close()
	}
}

func TestHoldReadsTheMetricsOfARealNode(t *testing.T) {
	member := startMember(t)
	for _, nameless := range []bool{false, true} {
		handler, err := newAPI(httpapi.Config{Broker: member, AnyKey: true, Nameless: nameless}, member.Collectors())
		if err != nil {
			t.Fatal(err)
		}
		node := httptest.NewServer(handler)
		if got := viewOf(node.URL, "n1"); got != (podView{members: 1}) {
			t.Errorf("without names: %v: got %+v", nameless, got)
		}
		node.Close()
	}
}
