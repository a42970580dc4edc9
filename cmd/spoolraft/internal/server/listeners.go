package server

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"

	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/httpapi"
)

// apiListener is a listener for one of the node's HTTP APIs.
type apiListener struct {
	net.Listener
	tls *tls.Config // nil for plain HTTP
	sqs bool        // whether it serves the SQS API instead of the native one
}

type apiListeners []apiListener

// listen prepares the configured listeners. [apiListeners.open] must be called before they are used.
func (c *Config) listen(secrets *secrets) (apiListeners, error) {
	prepare := reserve
	// A restored node is the only one of its cluster, so its clients have no other to turn to, and their requests wait.
	if storage.IsUnstarted(c.Data) {
		prepare = listen
	}
	var open apiListeners
	if secrets.api != nil {
		l, err := prepare(c.HTTPS, "https")
		if err != nil {
			return nil, err
		}
		open = append(open, apiListener{Listener: l, tls: secrets.api.Server()})
	}
	if c.HTTP != "" {
		l, err := prepare(c.HTTP, "http")
		if err != nil {
			open.close()
			return nil, err
		}
		open = append(open, apiListener{Listener: l})
	}
	if c.SQS.Listen != "" {
		l, err := prepare(c.SQS.Listen, "sqs")
		if err != nil {
			open.close()
			return nil, err
		}
		d := apiListener{Listener: l, sqs: true}
		if secrets.api != nil {
			d.tls = secrets.api.Server()
		}
		open = append(open, d)
	}
	return open, nil
}

func (ds apiListeners) close() {
	for _, d := range ds {
		d.Close()
	}
}

// open listens on the addresses that are only reserved so far.
func (ds apiListeners) open() error {
	for i, d := range ds {
		r, ok := d.Listener.(*reservation)
		if !ok {
			continue
		}
		l, err := listen(r.address, r.flag)
		if err != nil {
			return err
		}
		ds[i].Listener = l
	}
	return nil
}

// urls returns the URLs of the SQS API if sqs is set, and otherwise those of the native API.
func (ds apiListeners) urls(sqs bool) (urls []string) {
	for _, d := range ds {
		if d.sqs != sqs {
			continue
		}
		scheme := "http://"
		if d.tls != nil {
			scheme = "https://"
		}
		urls = append(urls, scheme+d.Addr().String())
	}
	return urls
}

// server returns an HTTP server for this listener with the given handler.
func (d apiListener) server(api *httpapi.Server, handler http.Handler) *http.Server {
	var s *http.Server
	if d.tls == nil {
		s = api.HTTPServer()
	} else {
		s = api.TLSServer(d.tls)
	}
	s.Handler = api.Counted(handler)
	return s
}

// serve handles requests until the server is shut down.
func (d apiListener) serve(s *http.Server, api *httpapi.Server) error {
	l := api.Listener(d.Listener, s)
	if d.tls == nil {
		return s.Serve(l)
	}
	return s.ServeTLS(l, "", "")
}

// shutdown shuts the servers down gracefully and concurrently.
func shutdown(ctx context.Context, servers []*http.Server) error {
	ended := make(chan error, len(servers))
	for _, s := range servers {
		go func() { ended <- s.Shutdown(ctx) }()
	}
	var err error
	for range servers {
		err = errors.Join(err, <-ended)
	}
	return err
}
