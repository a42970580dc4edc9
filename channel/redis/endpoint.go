package redis

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"

	"github.com/gomodule/redigo/redis"

	"github.com/spoolraft/spoolraft/channel/redisurl"
)

// endpoint opens connections to a server.
type endpoint struct {
	redisurl.Endpoint
	tls *tls.Config // nil without TLS
}

func endpointAt(url string) (endpoint, error) {
	parsed, err := redisurl.Parse(url)
	if err != nil {
		return endpoint{}, fmt.Errorf("the URL %w", err)
	}
	e := endpoint{Endpoint: parsed}
	if e.TLSName != "" {
		e.tls = &tls.Config{ServerName: e.TLSName, InsecureSkipVerify: e.SkipVerify}
	}
	if e.CA == "" {
		return e, nil
	}
	e.tls.RootCAs = x509.NewCertPool()
	if !e.tls.RootCAs.AppendCertsFromPEM([]byte(e.CA)) {
		return endpoint{}, errors.New("the URL's option ca must hold a certificate in PEM format, and not the name of a file")
	}
	return e, nil
}

// connect opens a connection and logs in, before the deadline of ctx.
func (e endpoint) connect(ctx context.Context, failures uint64) (redis.Conn, error) {
	dialer := net.Dialer{KeepAliveConfig: keepAlive}
	socket, err := dialer.DialContext(ctx, e.Network, e.Address)
	if err != nil {
		return nil, err
	}
	c, err := e.logIn(ctx, socket)
	if err != nil {
		socket.Close()
		return nil, err
	}
	return connection{c.(redis.ConnWithTimeout), socket, failures}, nil
}

func (e endpoint) logIn(ctx context.Context, socket net.Conn) (redis.Conn, error) {
	stream := socket
	if e.tls != nil {
		secured := tls.Client(socket, e.tls) // The library's own handshake would ignore the deadline.
		if err := secured.HandshakeContext(ctx); err != nil {
			return nil, err
		}
		stream = secured
	}
	c := redis.NewConn(stream, timeout, timeout)
	deadline, _ := ctx.Deadline()
	session := bounded{c, deadline}
	err := e.authenticate(session)
	if err == nil && e.Database != 0 {
		_, err = session.Do("SELECT", e.Database)
	}
	if err != nil || e.ClientName == "" {
		return c, err
	}
	_, _ = session.Do("CLIENT", "SETNAME", e.ClientName) // The store works without a name, so the user needs no permission for it.
	return c, c.Err()
}

// authenticate first names the user, because a server without a password accepts only that form of AUTH. Servers before
// Redis 6, and some proxies, know only the other.
func (e endpoint) authenticate(c redis.Conn) error {
	hasCredentials := e.Password != "" || e.User != "" && e.EmptyPassword
	if !hasCredentials {
		return nil
	}
	_, err := c.Do("AUTH", cmp.Or(e.User, "default"), e.Password)
	if isReply(err) && e.User == "" {
		_, err = c.Do("AUTH", e.Password)
	}
	return err
}
