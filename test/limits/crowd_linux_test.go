package limits

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

var otherBinary = flag.String("binary", "", "the server to test, instead of the working tree's")

const (
	sharedMiB = 256
	crowdKey  = "crowd" // uses the default spool
	// sendsAfterLoad is how many sends of another team must succeed once a load is in place.
	sendsAfterLoad = 50
)

// sharedNode is a node that two teams use. One of them causes a load, and the other sends.
type sharedNode struct {
	*parts.Node
	secureURL string
	sqsURL    string
	tls       *tls.Config
	client    *http.Client
	certs     string // the directory of the node's certificate
}

func serverBinary(t *testing.T) string {
	if *otherBinary != "" {
		return *otherBinary
	}
	return parts.Build(t)
}

func startShared(t *testing.T) *sharedNode {
	testtier.Need(t, testtier.All, "starts the binary")
	binary := serverBinary(t)
	certs := filepath.Join(t.TempDir(), "certs")
	if text, err := exec.Command(binary, "cert", "dev", certs, "--node", "n1").CombinedOutput(); err != nil {
		t.Fatal(err, string(text))
	}
	secure := parts.FreeAddress(t)
	sqs := parts.FreeAddress(t)
	n := &sharedNode{
		Node: parts.NewNodes(t, binary, t.TempDir(), 1)[0], secureURL: "https://" + secure, sqsURL: "https://" + sqs,
		tls: &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "localhost"}, certs: filepath.Join(certs, "n1"),
	}
	authority, err := os.ReadFile(filepath.Join(certs, "ca.crt"))
	if err != nil || !n.tls.RootCAs.AppendCertsFromPEM(authority) {
		t.Fatal("the authority is unreadable: ", err)
	}
	n.client = n.newClient(0)
	n.Flags = []string{"--insecure-any-key", "--log-level", "error", "--memory", fmt.Sprint(sharedMiB, "MiB"), "--tls", n.certs, "--https", secure, "--sqs", sqs}
	n.Env = []string{"SSL_CERT_FILE=" + filepath.Join(certs, "ca.crt")} // Its steps trust a service that has its own certificate.
	n.Start(t)
	n.AwaitReady(t)
	n.must(t, n.request("PUT", "/v1/spools/other", ""))
	n.must(t, n.request("PUT", "/v1/spools/other/queues/q", ""))
	n.must(t, n.request("PUT", "/v1/spools/default/queues/empty", ""))
	return n
}

// newClient returns a client with connections of its own. Over TLS it speaks HTTP/2, and lets the node send so many
// bytes of a response before they are read, or the default for 0.
func (n *sharedNode) newClient(window int) *http.Client {
	return &http.Client{Transport: &http.Transport{
		TLSClientConfig: n.tls.Clone(), ForceAttemptHTTP2: true, DisableCompression: true, HTTP2: &http.HTTP2Config{MaxReceiveBufferPerStream: window},
	}}
}

// request describes a request that may be made many times.
type request struct {
	method, url, body string
	header            http.Header
}

func (n *sharedNode) request(method, path, body string) request {
	return request{method, n.secureURL + path, body, http.Header{"Authorization": {"Bearer " + crowdKey}}}
}

func (n *sharedNode) sqsRequest(action, body string) request {
	return request{"POST", n.sqsURL + "/", body, http.Header{
		"Content-Type": {"application/x-amz-json-1.0"}, "X-Amz-Target": {"AmazonSQS." + action}, "X-Amz-Security-Token": {crowdKey},
	}}
}

func (n *sharedNode) snsRequest(form string) request {
	return request{"POST", n.sqsURL + "/", form, http.Header{
		"Content-Type": {"application/x-www-form-urlencoded"}, "X-Amz-Security-Token": {crowdKey},
	}}
}

func (n *sharedNode) queueURL(name string) string { return n.sqsURL + "/000000000000/" + name }

func (r request) do(ctx context.Context, client *http.Client) (*http.Response, error) {
	made, err := http.NewRequestWithContext(ctx, r.method, r.url, strings.NewReader(r.body))
	if err != nil {
		return nil, err
	}
	made.Header = r.header.Clone()
	return client.Do(made)
}

// fetch makes a request that has to succeed, and returns its response and body.
func (r request) fetch(ctx context.Context, client *http.Client) (*http.Response, []byte, error) {
	response, err := r.do(ctx, client)
	if err != nil {
		return nil, nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode/100 != 2 {
		err = fmt.Errorf("%s %.80s: %d %s", r.method, r.url, response.StatusCode, body)
	}
	return response, body, err
}

func (n *sharedNode) must(t *testing.T, r request) (http.Header, []byte) {
	t.Helper()
	response, body, err := r.fetch(t.Context(), n.client)
	if err != nil {
		t.Fatal(err)
	}
	return response.Header, body
}

// withstands runs a subtest in which the node must keep its budget and serve the other team. The load function returns
// once its load is in place, and keeps that up until its context ends.
func (n *sharedNode) withstands(t *testing.T, name string, load func(context.Context, *testing.T)) {
	if !n.Running() {
		n.Start(t)
		n.AwaitReady(t)
	}
	t.Run(name, func(t *testing.T) {
		send := n.request("POST", "/v1/spools/other/queues/q/send", strings.Repeat("x", 100))
		send.header.Set("Authorization", "Bearer other")
		other := n.newClient(0)
		defer other.CloseIdleConnections()
		_, _, err := send.fetch(t.Context(), other)

		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { n.watchMemory(ctx, t) })
		loaded := make(chan struct{})
		running.Go(func() {
			defer close(loaded)
			load(ctx, t)
		})
		pace := time.Tick(5 * time.Millisecond)
		for left := sendsAfterLoad; left > 0 && err == nil; {
			_, _, err = send.fetch(ctx, other)
			select {
			case <-loaded:
				left--
			case <-pace:
			}
		}
		if err != nil {
			t.Errorf("a send of the other team failed: %v", err)
		}
		stop()
		running.Wait()
	})
	if t.Failed() && n.Running() { // The next subtest must not fail because of this one.
		n.Kill()
	}
}

// watchMemory checks the node's peak memory until the context ends. It kills a node that would endanger the machine.
func (n *sharedNode) watchMemory(ctx context.Context, t *testing.T) {
	if err := resetPeak(n.Node); err != nil {
		t.Error(err)
	}
	peak := 0
	for tick := time.Tick(20 * time.Millisecond); ctx.Err() == nil && peak <= 2*sharedMiB; <-tick {
		var err error
		peak, err = peakMiB(n.Node)
		if err != nil {
			t.Error(err)
			return
		}
	}
	t.Logf("the node peaked at %d MiB", peak)
	if peak > sharedMiB {
		t.Errorf("the node exceeded its budget of %d MiB", sharedMiB)
		n.Kill()
	}
}
