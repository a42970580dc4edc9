package server

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"strings"

	"github.com/spoolraft/spoolraft/httpapi"
)

// apiListener is a listener for one of the node's HTTP APIs.
type apiListener struct {
	net.Listener
	tls *tls.Config // nil for plain HTTP
	sqs bool        // whether it serves the SQS API instead of the native one

	address, flag string // the configured address and its flag; empty if the listener cannot be opened again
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
		open = append(open, apiListener{Listener: l, tls: secrets.api.Server(), address: c.HTTPS, flag: "https"})
	}
	if c.HTTP != "" {
		l, err := listen(c.HTTP, "http")
		if err != nil {
			open.close()
			return nil, err
		}
		open = append(open, apiListener{Listener: l, address: c.HTTP, flag: "http"})
	}
	if c.SQS.Listen != "" {
		l, err := listen(c.SQS.Listen, "sqs")
		if err != nil {
			open.close()
			return nil, err
		}
		d := apiListener{Listener: l, sqs: true, address: c.SQS.Listen, flag: "sqs"}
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

// hasFixedPort reports whether clients can know the listener's port before the node has logged it.
func (d apiListener) hasFixedPort() bool {
	_, port, _ := net.SplitHostPort(d.address)
	return strings.Trim(port, "0") != ""
}

// suspend closes the listeners that have a fixed port. Loading a large backlog takes a while, and a refused
// connection sends a client to another node at once, with the knowledge that its request was not applied.
func (ds apiListeners) suspend() {
	for _, d := range ds {
		if d.hasFixedPort() {
			d.Close()
		}
	}
}

// resume opens the listeners that suspend has closed.
func (ds apiListeners) resume() error {
	for i, d := range ds {
		if !d.hasFixedPort() {
			continue
		}
		l, err := listen(d.address, d.flag)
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
