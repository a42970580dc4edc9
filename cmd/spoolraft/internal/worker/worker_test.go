package worker

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"sync/atomic"
	"testing"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// After a second stop signal, the worker has only [abortFor] to release its message. That must be enough
// even if one node hangs.
func TestWorkReleasesPastAHungNode(t *testing.T) {
	t.Parallel()
	hung := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body) // The server notices a disconnect only after it has read the body.
		<-r.Context().Done()
	}))
	defer hung.Close()
	var released atomic.Bool
	healthy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		released.Store(path.Base(r.URL.Path) == "release" && r.Header.Get("Spooler-Lease") == "l1")
		w.WriteHeader(http.StatusNoContent)
	}))
	defer healthy.Close()
	api, err := client.New(client.Config{Nodes: []string{hung.URL, healthy.URL}, InOrder: true, Key: "k"})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), abortFor)
	defer cancel()
	_ = releaseDelivery(ctx, api, &client.Delivery{Lease: "l1"})
	await.Until(t, "the message is released", released.Load)
}
