package imports

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
)

// TestATimeoutIsRepeatedOnlyIfThatIsSafe uses a server that ignores the first batch and refuses the second.
func TestATimeoutIsRepeatedOnlyIfThatIsSafe(t *testing.T) {
	for _, tt := range []struct {
		name, key string
		repeats   bool
		window    int // in seconds; 0 refuses the lookup
		batches   int32
	}{
		{"a long window", "k", true, 3600, 2},
		{"a short window", "k", true, 1, 1},
		{"no read scope", "k", true, 0, 1},
		{"no key", "", true, 3600, 1},
		{"the user's own limits", "k", false, 3600, 1},
	} {
		for _, isTopic := range []bool{false, true} {
			t.Run(fmt.Sprint(tt.name, ", topic ", isTopic), func(t *testing.T) {
				t.Parallel()
				var batches atomic.Int32
				server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					_, _ = io.Copy(io.Discard, r.Body) // The server notices a closed connection only after the body.
					isLookup := path.Base(r.URL.Path) == "orders"
					isBatch := r.Method == http.MethodPost
					if isBatch {
						batches.Add(1)
					}
					switch {
					case isLookup && tt.window > 0:
						_, _ = fmt.Fprintf(w, `{"settings":{"dedupWindowSeconds":%d}}`, tt.window)
					case isBatch && batches.Load() == 1:
						<-r.Context().Done()
					default:
						http.Error(w, `{"kind":"missing_scope","message":"No."}`, http.StatusForbidden)
					}
				}))
				defer server.Close()
				api, err := client.New(client.Config{Nodes: []string{server.URL}, Key: "k", StallTimeout: 2 * time.Second, RetryFor: time.Second})
				if err != nil {
					t.Fatal(err)
				}
				im := importer{Flags: Flags{RepeatsTimeouts: tt.repeats}, api: api, to: Target{"orders", isTopic}, report: importReport{stderr: io.Discard}}
				results, _ := im.sendOrRepeat(t.Context(), []client.Message{{Key: tt.key}})
				if batches.Load() != tt.batches || !errors.Is(results[0].Err, client.Unknown) {
					t.Errorf("got %d batches and %+v", batches.Load(), results)
				}
			})
		}
	}
}
