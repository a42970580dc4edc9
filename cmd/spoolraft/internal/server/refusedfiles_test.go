package server

import (
	"errors"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/schedule"
	"github.com/spoolraft/spoolraft/test/support/await"
)

func TestARefusedQueueFileHoldsItsTopicsAndIsRetried(t *testing.T) {
	t.Parallel()
	files, err := readQueues(queueDirectory(t, map[string]string{
		"audit.yaml": "", "billing.yaml": "deadLetterQueue: dead\n", "dead.yaml": "",
		"new.topic.yaml": "subscriptions:\n  audit:\n  dead:\n", "old.topic.yaml": "subscriptions:\n  audit:\n  billing:\n", "unaffected.topic.yaml": "subscriptions:\n  audit:\n",
	}), false, discardLog)
	if err != nil {
		t.Fatal(err)
	}
	node := startMember(t)
	broker := node.Do
	do := func(c fsm.Command) (fsm.Code, error) {
		c.Spool = fsm.DefaultSpool
		r, err := broker(t.Context(), &c)
		return r.Code, err
	}
	setQuota := func(queues uint64) {
		if code, err := do(fsm.Command{Op: fsm.OpSetQuotas, Quotas: fsm.Quotas{MaxQueues: queues}}); code != fsm.CodeOK || err != nil {
			t.Fatal(code, err)
		}
	}
	setQuota(1)
	_, _ = do(fsm.Command{Op: fsm.OpCreateTopic, Topic: "old", TopicPatch: &fsm.TopicPatch{}})
	report := newRefusedReport("n1")
	d := startDeclaring(t.Context(), node, files, report, discardLog)
	broker = d.Do
	if code, err := do(fsm.Command{Op: fsm.OpSend, Topic: "old"}); !errors.Is(err, fsm.ErrNotApplied) {
		t.Errorf("a publish before the files were tried got code %d and %v", code, err)
	}
	await.Until(t, "the node is ready", func() bool { return d.Ready() == nil })

	topics := []string{"new", "unaffected", "old"}
	var publishes []fsm.Command
	for _, topic := range topics {
		publishes = append(publishes, fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Topic: topic})
	}
	for i, o := range d.DoAll(t.Context(), publishes) {
		held := errors.Is(o.Err, fsm.ErrNotApplied) && strings.Contains(o.Err.Error(), "quota of 1 queues")
		if stored := o.Err == nil && o.Result.Code == fsm.CodeOK; held == stored || stored != (topics[i] == "unaffected") {
			t.Errorf("a publish to %s got code %d and %v", topics[i], o.Result.Code, o.Err)
		}
	}

	note := report.addTo(func() string { return `{"Warnings":["another"],"WarningKinds":["file_rejected"]}` })
	warnings := func() string { return strings.Join(fileWarnings(map[string]string{"n1": note()}).Warnings, "\n") }
	for _, want := range []string{"another\nn1 cannot apply", "dead.yaml (the default spool has reached its quota of 1 queues)", "these topics: new, old"} {
		if !strings.Contains(warnings(), want) {
			t.Errorf("the warnings lack %q: %s", want, warnings())
		}
	}
	blocked := func(topic string) string {
		yearly := schedule.Definition{Timing: schedule.Timing{Cron: "@yearly", TimeZone: "UTC"}, Missed: schedule.DefaultMissed, Topic: topic}
		s, _, err := schedule.Store{Node: node, Spool: fsm.DefaultSpool}.Put(t.Context(), topic, yearly)
		if err != nil {
			t.Fatal(err)
		}
		return s.Blocked(t.Context(), d, node.NowMs()/1000)
	}
	if held, other := blocked("old"), blocked("unaffected"); !strings.Contains(held, "quota of 1 queues") || other != "" {
		t.Errorf("the schedule of a held topic is blocked by %q, and another by %q", held, other)
	}

	setQuota(0)
	await.Until(t, "the warning ends", func() bool { return warnings() == "another" })
	if cause := blocked("old"); cause != "" {
		t.Errorf("the schedule is still blocked: %s", cause)
	}
	for _, publish := range publishes {
		await.Until(t, publish.Topic+" accepts a publish", func() bool {
			code, err := do(publish)
			return err == nil && code == fsm.CodeOK
		})
	}
	stats, err := d.Read(t.Context(), fsm.Query{Kind: fsm.QueryStats, Spool: fsm.DefaultSpool, Names: []string{"billing", "dead"}, Limit: 2})
	if err != nil || len(stats.Queues) != 2 || stats.Queues[0].Stats.Total != 1 || stats.Queues[1].Stats.Total != 1 {
		t.Errorf("each of the late queues must have one copy: %+v, %v", stats.Queues, err)
	}
}

func TestATopicFileWithAMissingQueueDropsNoCopy(t *testing.T) {
	t.Parallel()
	const subscriptions = "subscriptions:\n  audit:\n  late:\n"
	files, err := readQueues(queueDirectory(t, map[string]string{"audit.yaml": "", "new.topic.yaml": subscriptions, "old.topic.yaml": subscriptions}), false, discardLog)
	if err != nil {
		t.Fatal(err)
	}
	node := startMember(t)
	create := func(c fsm.Command) {
		c.Spool = fsm.DefaultSpool
		if r, err := node.Do(t.Context(), &c); err != nil || r.Code != fsm.CodeOK {
			t.Fatal(r.Code, err)
		}
	}
	create(fsm.Command{Op: fsm.OpCreateTopic, Topic: "old"})
	d := startDeclaring(t.Context(), node, files, newRefusedReport("n1"), discardLog)
	await.Until(t, "the node is ready", func() bool { return d.Ready() == nil })
	publish := func(topic string) (fsm.Result, error) {
		return d.Do(t.Context(), &fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Topic: topic})
	}
	for _, topic := range []string{"new", "old"} {
		if _, err := publish(topic); !errors.Is(err, fsm.ErrNotApplied) || !strings.Contains(err.Error(), ": late; create that queue") {
			t.Errorf("a publish to %s got %v", topic, err)
		}
	}

	create(fsm.Command{Op: fsm.OpCreateQueue, Queue: "late"})
	for _, topic := range []string{"new", "old"} {
		var r fsm.Result
		await.Until(t, topic+" accepts a publish", func() bool {
			r, err = publish(topic)
			return err == nil
		})
		if len(r.Targets) != 2 {
			t.Errorf("the first publish to %s made %d copies", topic, len(r.Targets))
		}
	}
}
