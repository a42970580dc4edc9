package httpapi

import (
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spoolraft/spoolraft/internal/budget"
)

// pipedResponse is a response whose writes block until the client reads.
type pipedResponse struct{ net.Conn }

func (pipedResponse) Header() http.Header { return http.Header{} }
func (pipedResponse) WriteHeader(int)     {}

func TestBackupWaitsForItsReader(t *testing.T) {
	const limit = 1 << 30
	for _, c := range []struct {
		pause      time.Duration // before each of the backup's two pieces
		used       int64
		got, cause string
	}{
		{9 * time.Minute, 0, "firstsecond", ""},
		{11 * time.Minute, 0, "", "stopped reading for 10m"},
		{25 * time.Second, limit, "firstsecond", ""},
		{45 * time.Second, limit, "", "memory was critical"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var log syncBuffer
			s := newTestServer(t, &fakeBroker{}, withLog(&log), func(config *Config) {
				config.Cluster, config.Memory = &revokingBackup{revoke: func() {}}, budget.New(limit, func() int64 { return c.used })
			})
			node, client := net.Pipe()
			go func() {
				defer node.Close()
				s.ServeHTTP(pipedResponse{node}, newRequest("GET", "/v1/cluster/backup", "", nil))
			}()
			var got strings.Builder
			for _, length := range []int64{5, 100} {
				time.Sleep(c.pause)
				_, _ = io.CopyN(&got, client, length)
			}
			if got.String() != c.got || !strings.Contains(log.String(), c.cause) {
				t.Errorf("%+v: the client got %q, and the log has %s", c, &got, &log)
			}
		})
	}
}
