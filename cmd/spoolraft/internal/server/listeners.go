package server

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"

	"github.com/spoolraft/spoolraft/httpapi"
)

// apiListener is a listener for one of the node's HTTP APIs.
type apiListener struct {
	net.Listener
	tls *tls.Config // nil for plain HTTP
	sqs bool        // whether it serves the SQS API instead of the native one
}

type apiListeners []apiListener

// listen opens the configured listeners.
func (c *Config) listen(secrets *secrets) (apiListeners, error) {
	var open apiListeners
	if secrets.api != nil {
		l, err := listen(c.HTTPS, "https")
		if err != nil {
			return nil, err
		}
		open = append(open, apiListener{Listener: l, tls: secrets.api.Server()})
	}
	if c.HTTP != "" {
		l, err := listen(c.HTTP, "http")
		if err != nil {
			open.close()
			return nil, err
		}
		open = append(open, apiListener{Listener: l})
	}
	if c.SQS.Listen != "" {
		l, err := listen(c.SQS.Listen, "sqs")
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
	s.Handler = handler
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
