//go:build docker

package compose

import (
	"archive/tar"
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

// encrypt bootstraps a new cluster by following the instructions in docker-compose.tls.yml. It
// then sends a request to each node with the API key that the setup prints.
func (p *project) encrypt() {
	p.t.Helper()
	p.run("down", "--volumes", "--timeout", "5")
	p.env = append(p.env, "COMPOSE_FILE=docker-compose.yml:docker-compose.tls.yml",
		"SPOOLRAFT_TLS_PORT_1=0", "SPOOLRAFT_TLS_PORT_2=0", "SPOOLRAFT_TLS_PORT_3=0")
	certs := filepath.Join(p.dir, "certs")
	const binary = "out/image/spoolraft"
	p.mustRun(binary, "cert", "dev", certs)
	key := p.mustRun(binary, "key", "create", "ops", "--scopes", "admin", "--file", filepath.Join(certs, "keys"))
	p.mustRun("sh", "-c", `cd "$0" && chmod 700 certs && chmod -R a+rX certs/n? certs/*keys`, p.dir)
	p.run("up", "--detach")
	container := func(service string) string { return p.run("ps", "--quiet", service) }
	pem, err := os.ReadFile(filepath.Join(certs, "ca.crt"))
	if err != nil {
		p.t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(pem)
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}}
	for _, service := range services {
		address, _, _ := strings.Cut(p.mustRun("docker", "port", container(service), "8443/tcp"), "\n")
		await.UntilState(p.t, service+" tells with the key that all are well", func() (bool, string) {
			r, err := http.NewRequestWithContext(p.t.Context(), http.MethodGet, "https://"+address+"/v1/cluster", nil)
			if err != nil {
				return false, err.Error()
			}
			r.Header.Set("Authorization", "Bearer "+key)
			res, err := client.Do(r)
			if err != nil {
				return false, err.Error()
			}
			defer res.Body.Close()
			body, err := io.ReadAll(res.Body)
			return err == nil && strings.Contains(string(body), `"votersWell":3`), fmt.Sprintf("%d %s %v", res.StatusCode, body, err)
		})
		await.UntilState(p.t, service+" healthy", func() (bool, string) {
			out, err := testtool.Command(p.t, testtool.Docker, "exec", container(service), "/spoolraft", "healthcheck").CombinedOutput()
			return err == nil, string(out)
		})
	}
	for _, command := range []string{"cluster status", "backup -"} { // as on the page on recovery
		p.run(strings.Fields("exec -T n1 /spoolraft " + command + " --key " + key)...)
	}
	p.run("stop") // Stop the nodes, because a file cannot be copied while it grows.
	for _, service := range services {
		own, err := os.ReadFile(filepath.Join(certs, service, "tls.key"))
		if err != nil {
			p.t.Fatal(err)
		}
		if found := p.privateKeys(p.run("ps", "--all", "--quiet", service)); len(found) != 1 || found[0] != string(own) {
			p.t.Errorf("%s can read %d private keys, or not its own", service, len(found))
		}
	}
}

// privateKeys returns all files in a container that hold a private key.
func (p *project) privateKeys(container string) (found []string) {
	p.t.Helper()
	files := testtool.Command(p.t, testtool.Docker, "cp", container+":/", "-")
	out, err := files.StdoutPipe()
	if err != nil {
		p.t.Fatal(err)
	}
	if err := files.Start(); err != nil {
		p.t.Fatal(err)
	}
	for archive := tar.NewReader(out); ; {
		if _, err := archive.Next(); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			p.t.Fatal(err)
		}
		data, err := io.ReadAll(archive)
		if err != nil {
			p.t.Fatal(err)
		}
		if bytes.HasPrefix(data, []byte("-----BEGIN")) && bytes.Contains(data, []byte("PRIVATE KEY")) {
			found = append(found, string(data))
		}
	}
	if err := files.Wait(); err != nil {
		p.t.Fatal(err)
	}
	return found
}
