package proxies

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/testtier"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

// clientAddress differs from the address from which the proxy connects.
const clientAddress = "127.0.0.9"

// site is a proxy and a client of it.
type site struct {
	*testing.T
	tool     testtool.Tool
	dir      string // holds the certificate of the proxy and the nodes
	api, sqs string // the proxy's addresses
	client   *http.Client

	shippedTimeouts bool // whether the proxy gives up connecting as soon as the shipped configuration says
}

// backend holds the addresses of a node.
type backend struct{ api, sqs string }

func forEachProxy(t *testing.T, test func(*site)) {
	testtier.Need(t, testtier.All, "starts proxies")
	t.Parallel()
	for _, tool := range []testtool.Tool{testtool.HAProxy, testtool.Nginx} {
		t.Run(tool.Name, func(t *testing.T) { test(newSite(t, tool)) })
	}
}

func newSite(t *testing.T, tool testtool.Tool) *site {
	testtool.Need(t, tool)
	s := &site{T: t, tool: tool, dir: t.TempDir(), api: parts.FreeAddress(t), sqs: parts.FreeAddress(t)}
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(clientAddress)}}
	s.client = &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: s.writeCertificate()}, DialContext: dialer.DialContext, MaxIdleConnsPerHost: 100}}
	return s
}

func (s *site) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *site) write(name, text string) string {
	path := filepath.Join(s.dir, name)
	s.must(os.WriteFile(path, []byte(text), 0o600))
	return path
}

// writeCertificate saves the certificate of package httptest, which is valid for *.example.com.
func (s *site) writeCertificate() *x509.CertPool {
	server := httptest.NewTLSServer(nil)
	defer server.Close()
	der, err := x509.MarshalPKCS8PrivateKey(server.TLS.Certificates[0].PrivateKey)
	s.must(err)
	key := string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
	certificate := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	for name, text := range map[string]string{"ca.crt": certificate, "tls.crt": certificate, "tls.key": key, "tls.pem": certificate + key} {
		s.write(name, text)
	}
	roots := x509.NewCertPool()
	roots.AddCert(server.Certificate())
	return roots
}

// start runs the shipped configuration with other addresses and paths, as one process of the test's user.
func (s *site) start(nodes [3]backend) {
	local := []string{"*:8443", s.api, "*:9324", s.sqs, "/etc/spoolraft-proxy", s.dir, "/run/", s.dir + "/", "/var/log/nginx/error.log", "stderr"}
	if !s.shippedTimeouts {
		local = append(local, "connect 5s", "connect 3m", "connect_timeout 5s", "connect_timeout 3m") // for slow machines
	}
	for i, n := range nodes {
		local = append(local, fmt.Sprintf("10.0.1.%d:8443", i+1), n.api, fmt.Sprintf("10.0.1.%d:9324", i+1), n.sqs)
	}
	file, args := "haproxy.cfg", []string{"-n", "400", "-f"}
	if s.tool.Name == testtool.Nginx.Name {
		file, args = "nginx.conf", []string{"-p", s.dir, "-e", "stderr", "-g", "daemon off; master_process off;", "-c"}
		local = append(local, "http {", "http { client_body_temp_path t; proxy_temp_path t; fastcgi_temp_path t; uwsgi_temp_path t; scgi_temp_path t;")
	}
	shipped, err := os.ReadFile("../../deploy/proxies/" + file)
	s.must(err)
	config := regexp.MustCompile(`(?m)^ *(user|group) .*`).ReplaceAllString(strings.NewReplacer(local...).Replace(string(shipped)), "")
	cmd := testtool.Command(s, s.tool, append(args, s.write(file, config))...)
	cmd.Stderr = s.Output()
	proxy := parts.Launch(s, cmd)
	await.UntilState(s, "the proxy is ready", func() (bool, string) {
		if !proxy.Running() {
			s.Fatal("the proxy has exited")
		}
		status, body := s.do(s.request(s.Context(), "GET", s.api+"/readyz", "", ""))
		return status == http.StatusOK, body
	})
}

func (s *site) request(ctx context.Context, method, target, key, body string) *http.Request {
	r, err := http.NewRequestWithContext(ctx, method, "https://"+target, strings.NewReader(body))
	if err != nil {
		panic(err)
	}
	r.Header.Set("Authorization", "Bearer "+key)
	r.Header.Set("X-Forwarded-For", "192.0.2.66") // The proxy must not pass this forgery on.
	return r
}

// do returns the status and the body of the response, or 0 and the error.
func (s *site) do(r *http.Request) (int, string) {
	w, err := s.client.Do(r)
	if err != nil {
		return 0, err.Error()
	}
	defer w.Body.Close()
	body, err := io.ReadAll(w.Body)
	if err != nil {
		return 0, err.Error()
	}
	return w.StatusCode, string(body)
}

// want makes a request to the API with the key "shop", and returns the response's body.
func (s *site) want(want int, method, path, body string) string {
	s.Helper()
	status, body := s.do(s.request(s.Context(), method, s.api+path, "shop", body))
	if status != want {
		s.Fatalf("%s %s: %d %.300s, want %d", method, path, status, body, want)
	}
	return body
}
