package workers

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

// gatewayError checks that a worker survives rejections that a gateway words as a node would: of its first receive,
// of a few later ones in a row, and of an ack.
func gatewayError(t *testing.T, k kind, on target) {
	s := newSite(t, k, on, client.Settings{MaxRetries: new(0)})
	var receives, acks atomic.Int64
	s.proxy(func(r *http.Request) {
		route := path.Base(r.URL.Path)
		rejectsReceive := strings.HasPrefix(route, "recv") && slices.Contains([]int64{1, 3, 4, 5}, receives.Add(1))
		if rejectsReceive || route == "ack" && acks.Add(1) == 1 {
			r.URL.Path, r.URL.RawPath = "/v1/nowhere", "" // The node's 404 has a message, and no kind.
		}
	})
	orders := numbered(0, 3)
	s.send(orders...)
	worker := s.start()
	s.await("every message is acked", func(c client.Counts) bool { return c.AckedTotal == 3 })
	worker.stop()
	s.wantOnce("start ", orders...)
}

type batchFile struct {
	Items []map[string]string `json:"items"`
}

// behindDefaultNginx checks a batch of several MiB without keys, behind a limit of 1 MiB. Each message must be stored
// once and in order, except for one that exceeds the limit by itself, and the rest of its group.
func behindDefaultNginx(t *testing.T, k kind, on target) {
	const messages, oversizedInBase64, oversized = 1000, 980, 990
	s := newSite(t, k, on, client.Settings{MaxRetries: new(0)})
	create(t, func() (any, error) { return s.CreateQueue(t.Context(), "next", client.Settings{}) })
	log := s.startNginx()
	var file batchFile
	want, got := map[string][]string{}, map[string][]string{}
	random := rand.New(rand.NewPCG(1, 2))
	for i := range messages {
		group, number, padding := strconv.Itoa(i%3), fmt.Sprintf("%04d", i), random.IntN(6000)
		switch i {
		case oversizedInBase64:
			padding = 850_000
		case oversized:
			padding = 1 << 20
		}
		if i < oversized || i%3 != oversized%3 {
			want[group] = append(want[group], number)
		}
		file.Items = append(file.Items, map[string]string{"group": group, "payload": number + strings.Repeat(".", padding)})
	}
	text, _ := json.Marshal(file)
	must(t, os.WriteFile(filepath.Join(s.dir, "batch.json"), text, 0o600))
	s.send("import")
	worker := s.start()
	s.awaitIdle()
	worker.awaitLog("A proxy refused the request as too large")
	worker.stop()
	stored, err := s.ReceiveBatchWith(t.Context(), "next", messages, client.ReceiveOptions{PerGroup: messages})
	must(t, err)
	for _, d := range stored {
		got[d.Group] = append(got[d.Group], string(d.Payload[:4]))
	}
	if !maps.EqualFunc(got, want, slices.Equal) {
		t.Errorf("the groups have %v", got)
	}
	if refusals := strings.Count(strings.Join(log.lines(""), "\n"), "too large body"); refusals > 7 {
		t.Errorf("nginx refused %d requests", refusals)
	}
}

// startNginx puts nginx with its default limits between the workers and a node, and returns its log.
func (s *site) startNginx() *output {
	address, config, log := parts.FreeAddress(s.t), filepath.Join(s.dir, "nginx.conf"), new(output)
	must(s.t, os.WriteFile(config, fmt.Appendf(nil, `daemon off; master_process off; pid nginx.pid; events {}
		http {
			access_log off; client_body_temp_path t; proxy_temp_path t; fastcgi_temp_path t; uwsgi_temp_path t; scgi_temp_path t;
			server { listen %s; location / { proxy_pass %s; } }
		}`, address, s.nodes[0]), 0o600))
	cmd := testtool.Command(s.t, testtool.Nginx, "-p", s.dir, "-e", "stderr", "-c", config)
	cmd.Stderr = log
	parts.Launch(s.t, cmd)
	await.UntilState(s.t, "nginx listens", func() (bool, []string) { return exists(filepath.Join(s.dir, "nginx.pid")), log.lines("") })
	s.nodes = []string{"http://" + address}
	return log
}
