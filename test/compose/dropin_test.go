//go:build docker

package compose

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/spoolraft/spoolraft/test/support/await"
)

// dropIn runs the image as a replacement for the local development image of Spooler, the hosted queue
// whose API spoolraft implements. It must load queues from files, accept any API key, and pass its health
// check without configuration.
func (p *project) dropIn() {
	p.t.Helper()
	queues := p.t.TempDir()
	if err := os.WriteFile(filepath.Join(queues, "jobs.yaml"), []byte("leaseTimeoutSeconds: 30 # a short one\n"), 0o644); err != nil {
		p.t.Fatal(err)
	}
	container := p.mustRun("docker", "run", "--detach", "--network", p.name+"_cluster", "--publish", "127.0.0.1::8080",
		"--volume", queues+":/etc/spooler/queues.d:ro", p.name+":test", "dev", "--listen", ":8080")
	defer func() { p.mustRun("docker", "rm", "--force", "--volumes", container) }()
	await.UntilState(p.t, "the image healthy", func() (bool, string) {
		state := p.mustRun("docker", "inspect", "--format", "{{.State.Health.Status}}", container)
		return state == "healthy", state
	})
	address, _, _ := strings.Cut(p.mustRun("docker", "port", container, "8080/tcp"), "\n")
	r, err := http.NewRequest(http.MethodPost, "http://"+address+"/v1/spools/default/queues/jobs/send", strings.NewReader("hello"))
	if err != nil {
		p.t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer anything")
	w, err := http.DefaultClient.Do(r)
	if err != nil {
		p.t.Fatal(err)
	}
	w.Body.Close()
	if w.StatusCode != http.StatusCreated {
		p.t.Errorf("a send to the queue of a file: %s", w.Status)
	}
}
