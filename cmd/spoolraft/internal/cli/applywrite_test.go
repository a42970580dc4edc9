package cli

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

// copiesByFiles checks that a spool's written files change nothing in it, and give an empty spool its configuration.
func (s shell) copiesByFiles(spool string) {
	s.t.Helper()
	dir := filepath.Join(s.t.TempDir(), "new")
	s.ok("apply --write-files --spool "+spool, dir)
	s.ok("apply --check --prune --spool "+spool, dir)
	s.ok("spool create copy-of-" + spool)
	s.ok("apply --spool copy-of-"+spool, dir)
	if got, want := s.configuration("copy-of-"+spool).text(), s.configuration(spool).text(); got != want {
		s.t.Errorf("got  %s\nwant %s", got, want)
	}
}

func contentsOf(t *testing.T, dir string) queueFiles {
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	files := queueFiles{}
	for _, entry := range entries {
		text, err := os.ReadFile(filepath.Join(dir, entry.Name()))
		if err != nil {
			t.Fatal(err)
		}
		files[strings.TrimSuffix(entry.Name(), ".yaml")] = string(text)
	}
	return files
}

// addAwkwardObjects uses the API, so that it can store names and texts which YAML reads as something else.
func addAwkwardObjects(t *testing.T, r *rand.Rand, api *client.Client) {
	oneOf := func(texts ...string) string { return texts[r.IntN(len(texts))] }
	text := func() string {
		var b strings.Builder
		for range 1 + r.IntN(3) {
			b.WriteString(oneOf("null", "007", "true", "1e3", "~", "<<", "*a", "# ", ": ", "\n", "\r\n", "\t", " ", `"`, `\`, "'", "---", "“a”", "Ã©",
				"\x00", "\x7f", "\u0085", "\u00a0", "\u2028", "\ufeff", "\ufffd", "\uffff", "😀", "2026-01-02", "```", "word"))
		}
		return b.String()
	}
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	name := oneOf("null", "007", "1e3", "-", "--force", ":", "a:", "true", "2026-01-02", "NUL", "topic", "0x1F", "1_000", strings.Repeat("n", 80))
	must(api.CreateQueue(t.Context(), name, client.Settings{Paused: new(r.IntN(2) == 0)}))
	must(api.CreateQueue(t.Context(), "failing", client.Settings{DeadLetterQueue: &name}))
	must(api.CreateTopic(t.Context(), name, client.TopicSettings{}))
	number := json.Number(oneOf("1.50", "-0", "1E2", "12345678901234567891", "1e-7"))
	filter, _ := json.Marshal(map[string][]any{"a" + text(): {text(), number, nil, true}, oneOf("<<", "null", "007"): {text()}})
	must(api.Subscribe(t.Context(), name, name, client.SubscribeOptions{Filter: filter, FilterOn: "payload"}))
	must(api.Subscribe(t.Context(), name, "failing", client.SubscribeOptions{DeadLetterQueue: name}))
	must(api.PutSchedule(t.Context(), "published", client.ScheduleSettings{Cron: "@yearly", Topic: name, Payload: []byte("{}")}))
	must(api.PutSchedule(t.Context(), name, client.ScheduleSettings{
		Cron: oneOf("* * 29 2 *", "@yearly"), Queue: name, Group: oneOf("", "null", "007"),
		Payload: []byte(text() + oneOf("", "", "\xff")), Attributes: map[string]string{oneOf("null", "007", "a.b"): text()},
	}))
}

func TestWrittenFilesGiveTheSameConfiguration(t *testing.T) {
	t.Parallel()
	node := newShell(t)
	for seed := range testtier.Cases(12, 100) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			s := shell{t: t, url: node.url}
			r := rand.New(rand.NewPCG(uint64(seed), 2))
			spool := fmt.Sprint("s", seed)
			s.ok("spool create " + spool)
			s.applies(generateFiles(r), "--spool "+spool, exit.Done)
			api, err := client.New(client.Config{Nodes: []string{s.url}, Key: "k", Spool: spool})
			if err != nil {
				t.Fatal(err)
			}
			addAwkwardObjects(t, r, api)
			s.copiesByFiles(spool)
		})
	}
}

func TestWrittenFilesAdoptWhatAWSClientsCreated(t *testing.T) {
	t.Parallel()
	s, aws := newSQSShell(t)
	const arn = "arn:aws:sqs:us-east-1:000000000000:"
	for _, body := range []string{
		`{"QueueName": "dead.fifo", "Attributes": {"FifoQueue": "true"}}`,
		`{"QueueName": "orders.fifo", "Attributes": {"FifoQueue": "true", "RedrivePolicy": "{\"maxReceiveCount\": 3, \"deadLetterTargetArn\": \"` + arn + `dead.fifo\"}"}}`,
		`{"QueueName": "mails", "Attributes": {"VisibilityTimeout": "0", "MessageRetentionPeriod": "60"}}`,
	} {
		aws("sqs", "AmazonSQS.CreateQueue", body)
	}
	aws("sns", "", "Version=2010-03-31&Action=CreateTopic&Name=events")
	aws("sns", "", url.Values{
		"Version": {"2010-03-31"}, "Action": {"Subscribe"}, "TopicArn": {"arn:aws:sns:us-east-1:000000000000:events"}, "Protocol": {"sqs"}, "Endpoint": {arn + "mails"},
		"Attributes.entry.1.key": {"FilterPolicy"}, "Attributes.entry.1.value": {`{"type": [{"prefix": "paid."}]}`},
	}.Encode())
	s.copiesByFiles("default")
}

func TestWrittenFilesAreShortAndReplaceNothing(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	want := queueFiles{
		"jobs": "maxRetries: 3\nretryBackoff: {initialSeconds: 1, maxSeconds: 2}\n", "plain": "", "empty.topic": "",
		"t.topic":    "requireMatch: true\nsubscriptions:\n  jobs:\n    filter: {type: [paid]}\n  plain: {}\n",
		"s.schedule": "cron: \"@yearly\"\npayload: hunter2\nqueue: jobs\n",
	}
	s.applies(want, "", exit.Done)
	s.ok("queue create edited")
	s.ok("queue create draining")
	s.ok("send draining x")
	s.ok("queue delete draining --drain")
	dir := t.TempDir()
	want["edited.YML"] = "maxRetries: 1"
	if err := os.WriteFile(filepath.Join(dir, "edited.YML"), []byte(want["edited.YML"]), 0o600); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		out := s.ok("apply --write-files", dir)
		for _, text := range []string{"edited.YML, which exists", "would update the queue edited", "draining gets no file", "check its file for secrets"} {
			if !strings.Contains(out, text) || strings.Contains(out, "hunter2") {
				t.Errorf("the output lacks %q, or has the payload:\n%s", text, out)
			}
		}
		if got := contentsOf(t, dir); !maps.Equal(got, want) {
			t.Errorf("got  %q\nwant %q", got, want)
		}
	}
	s.exits(exit.Usage, "write-files", "", "apply --write-files --prune", dir)
}

func TestWritingFilesWarnsOfWhatAnEmptySpoolWouldRefuse(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create a --retention 1h")
	s.ok("queue create b --dead-letter-queue a")
	if out := s.ok("apply --write-files", t.TempDir()); strings.Contains(out, "Warning") {
		t.Errorf("the files are complete, but the output is:\n%s", out)
	}
	s.ok("queue update a --dead-letter-queue b")
	s.ok("spool update default --force --max-retention 10m")
	out := s.ok("apply --write-files", t.TempDir())
	for _, text := range []string{"an empty spool", "each other's dead-letter queues", "a retention of at most 600 seconds"} {
		if !strings.Contains(out, text) {
			t.Errorf("the output lacks %q:\n%s", text, out)
		}
	}
}

func TestWritingFilesNamesWhatTheyCannotDeclare(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.applies(queueFiles{"jobs": "", "a:fifo": "", "s.schedule": yearly}, "", exit.Done)
	s.ok("queue create A:fifo")
	s.ok("queue delete jobs --force")
	s.ok("topic create " + strings.Repeat("t", 256))
	got := s.exits(exit.Failed, "do not describe the spool yet", "", "apply --write-files", t.TempDir())
	for _, text := range []string{
		"s.schedule.yaml:2: the queue jobs has no file", "ttt has no file, so --prune would delete it",
		"Windows does not allow the file name a:fifo.yaml", "A:fifo.yaml and a:fifo.yaml for the same file",
	} {
		if !strings.Contains(got.stdout+got.stderr, text) {
			t.Errorf("%+v lacks %q", got, text)
		}
	}
}
