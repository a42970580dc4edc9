package httpapi

import (
	"context"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/spoolraft/spoolraft/httpapi/internal/apikey"
)

const (
	// metricsInterval is the minimum time between two renderings of the page. The endpoint
	// needs no API key, and a page with many queues costs memory and time.
	metricsInterval = time.Second
	// metricsTimeout limits how long a client may take to read a page. It thereby also limits how many old
	// pages slow clients can keep in memory.
	metricsTimeout = 20 * time.Second
	// A page counts as at most the memory limit divided by pageDivisor, so that a few scrapers fit however long it is.
	pageDivisor = 32
)

// metricsPage shares one rendering of the metrics among concurrent requests. A request never
// gets a page that was started before the request arrived.
type metricsPage struct {
	handler  http.Handler
	encoding string
	// lock is a mutex for the fields below, made from a channel so that waiting for it can be
	// canceled. The channel holds a value while the mutex is unlocked.
	lock  chan struct{}
	begun time.Time
	page  *recordedResponse
}

// metricsPages holds the same metrics in both encodings.
type metricsPages struct{ plain, compressed *metricsPage }

func newMetricsPages(from prometheus.Gatherer) metricsPages {
	return metricsPages{newMetricsPage(from, "identity"), newMetricsPage(from, "gzip")}
}

func newMetricsPage(from prometheus.Gatherer, encoding string) *metricsPage {
	p := &metricsPage{handler: promhttp.HandlerFor(from, promhttp.HandlerOpts{}), encoding: encoding, lock: make(chan struct{}, 1)}
	p.lock <- struct{}{}
	return p
}

// since returns a metrics page whose rendering began after the given time. It renders a new page if the
// cached one is older. It fails only if ctx ends.
func (p *metricsPage) since(ctx context.Context, after time.Time) (*recordedResponse, error) {
	select {
	case <-p.lock:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	defer func() { p.lock <- struct{}{} }()
	if p.begun.After(after) {
		return p.page, nil
	}
	select {
	case <-time.After(time.Until(p.begun.Add(metricsInterval))):
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "/", nil)
	if err != nil {
		return nil, err
	}
	r.Header.Set("Accept-Encoding", p.encoding)
	p.begun, p.page = time.Now(), &recordedResponse{header: http.Header{}, status: http.StatusOK}
	p.handler.ServeHTTP(p.page, r)
	return p.page, nil
}

// recordedResponse implements [http.ResponseWriter].
type recordedResponse struct {
	header  http.Header
	status  int
	body    strings.Builder
	readers atomic.Int64
}

func (a *recordedResponse) Header() http.Header         { return a.header }
func (a *recordedResponse) WriteHeader(status int)      { a.status = status }
func (a *recordedResponse) Write(b []byte) (int, error) { return a.body.Write(b) }

// maySeeSchedules reports whether a request for the metrics has a key that can list every schedule. It asks only this node,
// because the metrics matter most without a leader. Any other key gets the open metrics, since a scraper may send a token
// that is meant for a proxy.
func (c *request) maySeeSchedules() bool {
	text, hasKey := bearer(c.r.Header["Authorization"])
	if !hasKey || c.s.anyKey {
		return hasKey
	}
	c.digest = apikey.DigestOf(text)
	k := c.s.keys.Known(c.digest)
	c.refused = !k.Works()
	if c.refused {
		return false
	}
	c.key = k
	return !k.Blocked && k.SpansCluster() && k.Scopes&(ScopeRead|ScopeAdmin) != 0
}

func serveMetrics(c *request) *problem {
	pages := c.s.openMetrics
	if c.maySeeSchedules() {
		pages = c.s.fullMetrics
	}
	page := pages.plain
	if strings.Contains(c.r.Header.Get("Accept-Encoding"), "gzip") {
		page = pages.compressed
	}
	response, err := page.since(c.r.Context(), c.start)
	if err != nil {
		c.outcome = outcomeClientGone
		return nil
	}
	// A slow client keeps its page in memory. Clients that share a page count for less, the more of them there are.
	c.hold.Add(c.s.memory.Share(pageDivisor, int64(response.body.Len())) / response.readers.Add(1))
	if encoding := response.header.Get("Content-Encoding"); encoding != "" {
		c.set("Content-Encoding", encoding)
	}
	_ = http.NewResponseController(c.w).SetWriteDeadline(time.Now().Add(metricsTimeout)) // The error is ignored because some writers, such as httptest.ResponseRecorder, do not support deadlines.
	_ = c.respondBody(response.status, response.header.Get("Content-Type"), response.body.String())
	return nil
}
