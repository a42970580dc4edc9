//go:build unix

package applications

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/parts"
)

var documentQueues = []string{"documents", "pages", "deliveries"}

// documentService runs testdata/document_service.py, with stand-ins for the model and the webhook that it calls.
type documentService struct {
	*faultyCluster
	*documentPartners
	python  string
	env     []string
	front   string // its URL
	workers *exec.Cmd
}

func startDocumentService(t *testing.T) *documentService {
	nodes := parts.StartCluster(t, 3, "--faults", "--max-payload", fmt.Sprint(8<<20))
	s := &documentService{
		faultyCluster:    dropResponsesOf(t, nodes, 0.05, "send_batch", "receives", "settlements"),
		documentPartners: &documentPartners{asked: map[string]int{}},
		python:           pythonEnv(t),
	}
	s.createQueues(documentQueues, client.Settings{ResultRetentionSeconds: new(86_400)})

	model := httptest.NewServer(http.HandlerFunc(s.translate))
	t.Cleanup(model.Close)
	webhook := httptest.NewServer(http.HandlerFunc(s.hear))
	t.Cleanup(webhook.Close)
	modules := t.TempDir()
	must(t, os.WriteFile(filepath.Join(modules, "documents.py"), []byte(recipe(t, "results-and-progress.md", "documents.py")), 0o600))
	imports := "PYTHONPATH=" + modules + ":" + filepath.Join(checkout(t), "clients/python/src")
	bytecode := "PYTHONPYCACHEPREFIX=" + filepath.Join(checkout(t), "out/python/bytecode")
	s.env = s.supervisor(imports, bytecode, "PYTHONDONTWRITEBYTECODE=", "MODEL="+model.URL, "WEBHOOK="+webhook.URL).env

	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	must(t, err)
	defer listener.Close()
	socket, err := listener.File()
	must(t, err)
	defer socket.Close()
	s.front = "http://" + listener.Addr().String()
	s.start("front", socket)
	s.workers = s.start("workers")
	return s
}

// start runs a part of the service until the test ends, unless the test ends it earlier.
func (s *documentService) start(part string, files ...*os.File) *exec.Cmd {
	var log bytes.Buffer
	cmd := exec.CommandContext(s.t.Context(), s.python, "testdata/document_service.py", part)
	cmd.Env = s.env
	cmd.ExtraFiles = files
	cmd.Stderr = &log
	must(s.t, cmd.Start())
	s.t.Cleanup(func() {
		_ = cmd.Wait() // It was killed, or has been awaited already.
		if s.t.Failed() {
			s.t.Logf("%s:\n%s", part, &log)
		}
	})
	return cmd
}

// frontAnswer is what a customer sees of a document.
type frontAnswer struct {
	ID, State, Text, Reason string
	Progress                struct{ Pages int }
}

// ask makes a request to the front. Any goroutine may call it.
func (s *documentService) ask(method, path, body string) (answer frontAnswer) {
	request, _ := http.NewRequestWithContext(s.t.Context(), method, s.front+path, strings.NewReader(body)) // The URL is valid.
	response, err := http.DefaultClient.Do(request)
	if err == nil {
		defer response.Body.Close()
		err = json.NewDecoder(response.Body).Decode(&answer)
	}
	if err != nil {
		s.t.Errorf("%s %s: %v", method, path, err)
	}
	return answer
}

// documentPartners are the model and the webhook. The model can hold its calls, so that a fault finds work in flight.
type documentPartners struct {
	mu       sync.Mutex
	released chan struct{}  // closed when the model may answer
	held     int            // the calls that wait for that
	asked    map[string]int // by page, the model's calls
	heard    []string       // the texts that the webhook got, without repeats
}

func (p *documentPartners) holdModel() (release func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	released := make(chan struct{})
	p.released = released
	p.held = 0
	return func() { close(released) }
}

// translate answers with the page in capitals, without its padding.
func (p *documentPartners) translate(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body) // A killed worker reads no answer.
	page := strings.TrimSpace(string(body))
	p.mu.Lock()
	p.asked[page]++
	p.held++
	released := p.released
	p.mu.Unlock()
	select {
	case <-released:
	case <-r.Context().Done():
	}
	if strings.HasPrefix(page, "illegible") {
		w.WriteHeader(http.StatusUnprocessableEntity)
	}
	_, _ = io.WriteString(w, strings.ToUpper(page))
}

func (p *documentPartners) hear(_ http.ResponseWriter, r *http.Request) {
	text, err := io.ReadAll(r.Body)
	p.mu.Lock()
	defer p.mu.Unlock()
	if err == nil && !slices.Contains(p.heard, string(text)) {
		p.heard = append(p.heard, string(text))
	}
}

func (p *documentPartners) modelIsBusy() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.held > 0
}

// askedPages returns how many of the pages the model has seen.
func (p *documentPartners) askedPages(pages ...string) (count int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, page := range pages {
		count += min(p.asked[page], 1)
	}
	return count
}

// webhookTurn returns how many texts the webhook got before this one, or -1 if it never got it.
func (p *documentPartners) webhookTurn(text string) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Index(p.heard, text)
}
