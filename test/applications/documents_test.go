//go:build unix

package applications

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

const leavingCustomer = "initech"

var customers = []string{"acme", "globex", leavingCustomer}

// documentKind is a sort of upload, and how it must end.
type documentKind struct {
	name, folder  string
	pages         int
	state, reason string
}

var (
	firstInFolder  = documentKind{"first", "letters", 3, client.StateSucceeded, ""}
	secondInFolder = documentKind{"second", "letters", 1, client.StateSucceeded, ""}
	largeUpload    = documentKind{"large", "books", 5, client.StateSucceeded, ""}
	corruptUpload  = documentKind{"corrupt", "junk", 0, client.StateFailed, "this is no document"}
	illegiblePages = documentKind{"illegible", "scans", 2, client.StateFailed, "the model refused a page"}
	unwantedUpload = documentKind{"unwanted", "drafts", 20, client.StateCancelled, ""} // It has more pages than the workers have slots.
)

type document struct {
	documentKind
	id, customer string
	texts        []string // of its pages
}

func (d *document) path() string { return "/" + d.customer + "/documents/" + d.id }

func (d *document) translation() string { return strings.ToUpper(strings.Join(d.texts, "\f")) }

// Each fault strikes while documents wait for their pages, pages wait for the model, and customers wait for their documents.
func TestEveryDocumentIsAccountedFor(t *testing.T) {
	testtier.Need(t, testtier.All, "starts processes")
	s := startDocumentService(t)
	var all []*document
	for round, fault := range []func(){s.deploy, s.killWorkers, func() { s.crash(s.awaitLeader()) }} {
		documents, answers := s.convertDuring(round, fault)
		for i, d := range documents {
			s.checkEnding(d, answers[i])
		}
		s.checkOrderOfFolders(documents)
		all = append(all, documents...)
	}
	s.checkFaults()
	s.checkPagesWereStoredOnce(all)

	last, answers := s.convertDuring(3, func() { s.ask(http.MethodDelete, "/"+leavingCustomer, "") })
	for i, d := range last {
		if d.customer != leavingCustomer {
			s.checkEnding(d, answers[i])
		} else if answers[i].Text != "" || s.webhookTurn(d.translation()) >= 0 {
			t.Errorf("%s was delivered after its customer was deleted: %+v", d.path(), answers[i])
		}
	}
	all = append(all, last...)
	s.checkNothingIsKeptOf(leavingCustomer)
	for _, d := range all {
		if d.customer == leavingCustomer {
			s.checkIsGone(d)
		} else {
			s.checkEnding(d, s.ask(http.MethodGet, d.path(), ""))
		}
	}
	s.checkLatePageIsSkipped(last[len(last)-1])
	t.Logf("%d documents were accounted for", len(all))
}

// convertDuring uploads documents of every kind, and returns what the waits that began before the fault have answered.
func (s *documentService) convertDuring(round int, fault func()) ([]*document, []frontAnswer) {
	releaseModel := s.holdModel()
	var documents []*document
	for _, customer := range customers {
		for _, kind := range []documentKind{firstInFolder, secondInFolder, largeUpload, corruptUpload, illegiblePages, unwantedUpload} {
			documents = append(documents, s.upload(round, customer, kind))
		}
	}
	answers := make([]frontAnswer, len(documents))
	var waits sync.WaitGroup
	defer waits.Wait()
	for i, d := range documents {
		waits.Go(func() { answers[i] = s.ask(http.MethodGet, d.path()+"/wait/120", "") })
	}
	for _, d := range documents {
		if d.documentKind != secondInFolder {
			await.UntilState(s.t, d.path()+" reports its pages", func() (bool, frontAnswer) {
				answer := s.ask(http.MethodGet, d.path(), "")
				return answer.Progress.Pages == d.pages, answer
			})
		}
		if d.documentKind == unwantedUpload {
			s.ask(http.MethodDelete, d.path(), "")
		}
	}
	await.Until(s.t, "the model holds a call", s.modelIsBusy)
	fault()
	releaseModel()
	s.awaitEmptyQueues()
	return documents, answers
}

func (s *documentService) upload(round int, customer string, kind documentKind) *document {
	d := &document{documentKind: kind, customer: customer}
	for page := range max(kind.pages, 1) {
		d.texts = append(d.texts, fmt.Sprintf("%s of %s in round %d, page %d", kind.name, customer, round, page))
	}
	body := strings.Join(d.texts, "\f")
	if kind == largeUpload {
		body += strings.Repeat(" ", 5_000_000)
	}
	d.id = s.ask(http.MethodPost, "/"+customer+"/folders/"+kind.folder, body).ID
	return d
}

// deploy replaces the workers. The old ones cannot finish, so they give their jobs back when their drain ends.
func (s *documentService) deploy() {
	old := s.workers
	s.workers = s.start("workers")
	must(s.t, old.Process.Signal(syscall.SIGTERM))
	must(s.t, old.Wait())
}

func (s *documentService) killWorkers() {
	must(s.t, s.workers.Process.Kill())
	s.workers = s.start("workers")
}

func (s *documentService) awaitEmptyQueues() {
	for _, queue := range documentQueues {
		await.UntilState(s.t, queue+" is empty", func() (bool, client.Stats) {
			stats := s.stats(queue)
			return stats.Total == 0, stats
		})
	}
}

func (s *documentService) checkEnding(d *document, answer frontAnswer) {
	if answer.State != d.state || !strings.Contains(answer.Reason, d.reason) {
		s.t.Errorf("%s ended as %+v, want %+v", d.path(), answer, d.documentKind)
	}
	succeeds := d.state == client.StateSucceeded
	if succeeds && answer.Text != d.translation() {
		s.t.Errorf("%s has the text %q, want %q", d.path(), answer.Text, d.translation())
	}
	turn := s.webhookTurn(d.translation())
	if succeeds != (turn >= 0) {
		s.t.Errorf("%s has the state %s and the turn %d at the webhook", d.path(), d.state, turn)
	}
	if d.documentKind == unwantedUpload && s.askedPages(d.texts...) == d.pages {
		s.t.Errorf("%s was cancelled, but the model got all its pages", d.path())
	}
}

func (s *documentService) checkOrderOfFolders(documents []*document) {
	for i, d := range documents {
		if d.documentKind == secondInFolder && s.webhookTurn(d.translation()) < s.webhookTurn(documents[i-1].translation()) {
			s.t.Errorf("%s overtook the first document of its folder", d.path())
		}
	}
}

func (s *documentService) checkPagesWereStoredOnce(documents []*document) {
	var pages int64
	for _, d := range documents {
		pages += int64(d.pages)
	}
	if stored := s.stats("pages").AddedTotal; stored != pages {
		s.t.Errorf("%d pages were stored, want %d", stored, pages)
	}
}

func (s *documentService) checkNothingIsKeptOf(customer string) {
	for _, queue := range documentQueues {
		kept, err := s.Results(s.t.Context(), queue, client.ResultList{Tenant: customer})
		must(s.t, err)
		if len(kept.Items) > 0 {
			s.t.Errorf("%s keeps results of the deleted customer: %+v", queue, kept.Items)
		}
	}
	dead, err := s.Messages(s.t.Context(), "dead", client.MessageList{Limit: 1000})
	must(s.t, err)
	isTheirs := func(m client.MessageInfo) bool { return m.Tenant == customer }
	if len(dead.Items) == 0 || slices.ContainsFunc(dead.Items, isTheirs) {
		s.t.Errorf("the dead letters are %+v, want only those of the other customers", dead.Items)
	}
}

// checkIsGone asks the cluster itself, because the front hides a document from all but its customer.
func (s *documentService) checkIsGone(d *document) {
	status, err := s.Status(s.t.Context(), client.Ref{ID: d.id})
	must(s.t, err)
	if status.State != client.StateGone || status.Progress != nil || status.Reason != "" {
		s.t.Errorf("%s has the status %+v after its customer was deleted", d.path(), status)
	}
}

// checkLatePageIsSkipped sends what a parent sends if it has not yet heard that it was purged.
func (s *documentService) checkLatePageIsSkipped(purged *document) {
	page := client.Message{Payload: []byte("late"), Tenant: purged.customer, Attributes: map[string]string{"document": purged.id}}
	status, err := s.SendAndWait(s.t.Context(), "pages", page)
	must(s.t, err)
	if text, _ := status.Text(); text != "" || s.askedPages("late") > 0 {
		s.t.Errorf("a page of a purged document was translated, and has the result %q", text)
	}
}
