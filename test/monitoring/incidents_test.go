package monitoring

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/filler"
	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/redistest"
	"github.com/spoolraft/spoolraft/test/support/testtier"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

// transientAlerts lists the alerts that fire only during part of an incident. The function that causes the
// incident therefore waits for these alerts itself.
var transientAlerts = []string{"SpoolraftOldCopy", "SpoolraftNodeLost", "SpoolraftClockOff", "SpoolraftNoRedundancy", "SpoolraftNodeNotServing"}

// incident is a failure that a group of alerts must detect.
type incident struct {
	job    string
	nodes  []*parts.Node
	begin  func(*testing.T, []*parts.Node, server)
	alerts []string // excludes transientAlerts, because the begin function waits for those
}

// A real Prometheus must fire each alert during a real incident. If it merely cannot scrape the leader, it
// must report that and nothing else.
func TestEveryAlertFires(t *testing.T) {
	testtier.Need(t, testtier.All, "starts the binary and Prometheus")
	for _, tool := range []testtool.Tool{testtool.Prometheus, testtool.Redis, testtool.Mount} {
		testtool.Need(t, tool) // Each alert must fire, so no incident may be skipped.
	}
	rules, err := os.ReadFile(files + "alerts.yml")
	if err != nil {
		t.Fatal(err)
	}
	// Shorten each alert's waiting period. TestAlerts tests the real periods.
	rules = bytes.Replace(rules, []byte("> 26 * 3600"), []byte("> 1"), 1) // the age of a backup
	rules = bytes.Replace(rules, []byte("unacked_seconds) > 1800"), []byte("unacked_seconds) > 0"), 1)
	rules = bytes.ReplaceAll(rules, []byte("[10m:15s]"), []byte("[4s:100ms]"))
	rules = bytes.Replace(rules, []byte("lag_records[5m] offset 10m"), []byte("lag_records[5m] offset 1s"), 1)
	impatient := filepath.Join(t.TempDir(), "alerts.yml")
	if err := os.WriteFile(impatient, regexp.MustCompile(`(?m)^( +for:) .*`).ReplaceAll(rules, []byte("$1 1s")), 0o600); err != nil {
		t.Fatal(err)
	}
	binary := parts.Build(t)
	parts.NeedRelease(t)
	released, err := parts.BuildRelease(t.TempDir())
	must(t, err)
	later := buildWithNextLogVersion(t)
	buggy := buildWithBug(t)
	incidents := []incident{
		{"spoolraft-held", parts.StartClusterOf(t, released, 1), holdUpgradeTo(later), []string{"SpoolraftUpgradeHeld"}},
		{"spoolraft-versions", parts.StartClusterOf(t, released, 3), rollBackAfter(later), []string{"SpoolraftNodeOutdated"}},
		{"spoolraft-group", append(parts.StartClusterOf(t, binary, 1), parts.StartClusterOf(t, binary, 1)...), shareKafkaGroup, []string{"SpoolraftChannelGroupShared"}},
		{"spoolraft-bug", parts.StartClusterOf(t, binary, 2), runOnOneNode(buggy), []string{"SpoolraftStatesDiffer"}},
		{"spoolraft-nodes", parts.StartClusterOf(t, binary, 3), loseNodes,
			[]string{"SpoolraftUnknownOutcomes", "SpoolraftNoLeader", "SpoolraftClusterUnstable", "SpoolraftRequestsRejected"}},
		{"spoolraft-pending", parts.StartClusterOf(t, binary, 1), loseTargets, []string{"SpoolraftClusterMissing"}},
		{"spoolraft-split", append(parts.StartClusterOf(t, binary, 1), parts.StartClusterOf(t, binary, 1)...), joinClusters, []string{"SpoolraftClusterSplit"}},
		{"spoolraft-clocks", parts.StartClusterOf(t, binary, 3), moveClocks, []string{"SpoolraftClocksDisagree"}},
		{"spoolraft-time", parts.StartClusterOf(t, binary, 1), setClockBack, []string{"SpoolraftLogTimeAhead"}},
		{"spoolraft-disk", parts.StartClusterOf(t, binary, 1), fillDisk, []string{"SpoolraftNodeFull", "SpoolraftDiskNearlyFull"}},
		{"spoolraft-forgotten", parts.StartClusterOf(t, binary, 1), forgetAQueue, []string{"SpoolraftQueueFillsCluster"}},
		{"spoolraft-directory", parts.StartClusterOf(t, binary, 1), damageDirectory,
			[]string{"SpoolraftFilesRepaired", "SpoolraftSnapshotsFailing", "SpoolraftNodeCannotRestart"}},
		{"spoolraft-keys", parts.StartClusterOf(t, binary, 1, "--memory", "64MiB"), keepKeysForAWeek, []string{"SpoolraftKeysWillNotFit"}},
		{"spoolraft-follower", parts.StartClusterOf(t, binary, 3), stallFollower, []string{"SpoolraftNodeBehind"}},
		{"spoolraft-link", parts.StartClusterOf(t, binary, 2), advertiseWrongly, []string{"SpoolraftClusterFault"}},
		{"spoolraft-payloads", parts.StartClusterOf(t, binary, 2, "--memory", "128MiB", "--scrub-rate", "1GiB"), damagePayloads,
			[]string{"SpoolraftPayloadsRepaired", "SpoolraftPayloadsUnreadable", "SpoolraftPayloadsLost"}},
		{"spoolraft-queues", parts.StartClusterOf(t, binary, 1, "--tls", expiringCertificate(t), "--https", parts.FreeAddress(t)), neglectQueues,
			[]string{"SpoolraftMessagesFailed", "SpoolraftBacklogOld", "SpoolraftSpoolNearlyFull", "SpoolraftCertificateExpires", "SpoolraftCertificateOverdue",
				"SpoolraftGroupStalled", "SpoolraftMessagesExpired"}},
		{"spoolraft-delivery", parts.StartClusterOf(t, binary, 1), failDeliveries,
			[]string{"SpoolraftMessagesDeadLettered", "SpoolraftDeadLetterQueueUnavailable", "SpoolraftGroupBlocked"}},
		{"spoolraft-urgent", parts.StartClusterOf(t, binary, 1), loopOnAnUrgentMessage, []string{"SpoolraftNothingAcked"}},
		{"spoolraft-unacked", parts.StartClusterOf(t, binary, 1), refuseMessages, []string{"SpoolraftNothingAcked"}},
		{"spoolraft-files", parts.StartClusterOf(t, binary, 2), mixUpKeyFiles, []string{"SpoolraftFileRejected", "SpoolraftFilesDiffer"}},
		{"spoolraft-expiry", parts.StartClusterOf(t, binary, 1), keepAnExpiringKey, []string{"SpoolraftAPIKeyExpires"}},
		{"spoolraft-queue-files", parts.StartClusterOf(t, binary, 1), refuseQueueFile, []string{"SpoolraftQueueFileRefused"}},
		{"spoolraft-backups", parts.StartClusterOf(t, binary, 1), stopBackingUp, []string{"SpoolraftBackupOld"}},
		{"spoolraft-topics", parts.StartClusterOf(t, binary, 1), neglectSubscribers,
			[]string{"SpoolraftSubscriberFillsSpool", "SpoolraftSubscriptionSkipped", "SpoolraftSubscriptionDeadLettered", "SpoolraftPublishesUnrouted",
				"SpoolraftSubscriptionEvicted"}},
		{"spoolraft-subscriber", parts.StartClusterOf(t, binary, 1), fillDiskWithCopies, []string{"SpoolraftSubscriberFillsNode"}},
		{"spoolraft-channels", parts.StartClusterOf(t, binary, 1), breakChannels,
			[]string{"SpoolraftChannelQuarantined", "SpoolraftChannelDegraded", "SpoolraftChannelKeysAtRisk", "SpoolraftChannelTopicUnread",
				"SpoolraftChannelPartitionWaiting", "SpoolraftChannelRecordsDeleted",
				"SpoolraftChannelDeadLetters", "SpoolraftChannelLagNotShrinking"}},
		{"spoolraft-webhooks", parts.StartClusterOf(t, binary, 1), rejectWebhooks, []string{"SpoolraftChannelRejecting"}},
		{"spoolraft-schedules", parts.StartClusterOf(t, binary, 1), blockSchedule, []string{"SpoolraftScheduleBlocked"}},
	}
	checkTableOfFailures(t, incidents)
	jobs, held := map[string][]string{}, slices.Clone(transientAlerts)
	for _, i := range incidents {
		jobs[i.job], held = parts.URLs(i.nodes), append(held, i.alerts...)
	}
	for _, m := range mishaps { // Their own test waits for these alerts.
		held = append(held, m.alert)
	}
	var all []string
	for _, m := range regexp.MustCompile(`alert: (\w+)`).FindAllStringSubmatch(string(rules), -1) {
		all = append(all, m[1])
	}
	slices.Sort(all)
	slices.Sort(held)
	held = slices.Compact(held)
	if !slices.Equal(all, held) {
		t.Errorf("there are the alerts %q, and incidents for %q", all, held)
	}

	const quiet = "spoolraft-quiet"
	well := parts.StartClusterOf(t, binary, 3)
	now, err := clientOf(t, well...).Cluster(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range well {
		if n.Name == now.Leader {
			jobs[quiet] = append(jobs[quiet], parts.RefusingURL(t))
		} else {
			jobs[quiet] = append(jobs[quiet], n.URL)
		}
	}

	prometheus := startPrometheus(t, testtool.Need(t, testtool.Prometheus), impatient, jobs)
	for _, i := range incidents {
		prometheus.awaitData(t, "the nodes are watched", fmt.Sprintf("up{job=%q} == 1", i.job))
		i.begin(t, i.nodes, prometheus)
	}
	for _, i := range incidents {
		for _, alert := range i.alerts {
			prometheus.awaitFiring(t, i.job, alert)
		}
	}
	prometheus.awaitData(t, "a scrape that fails", fmt.Sprintf("up{job=%q} == 0", quiet))
	prometheus.awaitFiring(t, quiet, "SpoolraftNodeNotServing")
	prometheus.awaitData(t, "other alerts over a scrape that fails", fmt.Sprintf(`absent(ALERTS{job=%q, alertname!="SpoolraftNodeNotServing"})`, quiet))
}

func (s server) awaitFiring(t *testing.T, job, alert string) {
	t.Helper()
	s.awaitData(t, "an alert", fmt.Sprintf(`ALERTS{alertname=%q, alertstate="firing", job=%q}`, alert, job))
}

// stopBackingUp confirms a single backup, so that the latest backup then becomes too old.
func stopBackingUp(t *testing.T, nodes []*parts.Node, _ server) {
	must(t, clientOf(t, nodes...).ConfirmBackup(t.Context()))
}

// loopOnAnUrgentMessage fails an urgent message without a delay, which keeps the other message waiting.
func loopOnAnUrgentMessage(t *testing.T, nodes []*parts.Node, _ server) {
	c := clientOf(t, nodes...)
	_, err := c.CreateQueue(t.Context(), "orders", client.Settings{MaxRetries: new(100)})
	must(t, err)
	_, err = c.SendBatch(t.Context(), "orders", []client.Message{{}, {Priority: 5}})
	must(t, err)
	for range 50 {
		d, err := c.Receive(t.Context(), "orders", 20*time.Second)
		if err != nil || d == nil || d.Priority == 0 {
			t.Fatalf("received %v, %v", d, err)
		}
		must(t, c.Nack(t.Context(), d.Lease))
	}
}

// refuseMessages delivers a message twice, a second apart, and acks neither delivery.
func refuseMessages(t *testing.T, nodes []*parts.Node, _ server) {
	c := clientOf(t, nodes...)
	_, err := c.CreateQueue(t.Context(), "orders", client.Settings{})
	must(t, err)
	_, err = c.Send(t.Context(), "orders", client.Message{})
	must(t, err)
	for range 2 {
		d, err := c.Receive(t.Context(), "orders", 20*time.Second)
		if err != nil || d == nil {
			t.Fatalf("received %v, %v", d, err)
		}
		must(t, c.Postpone(t.Context(), d.Lease, time.Second, "busy"))
	}
}

// keepKeysForAWeek sends few keys, but at a rate that the node's memory cannot sustain for their window.
func keepKeysForAWeek(t *testing.T, nodes []*parts.Node, _ server) {
	c := clientOf(t, nodes...)
	_, err := c.CreateQueue(t.Context(), "orders", client.Settings{DedupWindowSeconds: new(604_800)})
	must(t, err)
	messages := make([]client.Message, 1000)
	for i := range messages {
		messages[i].Key = fmt.Sprint(i)
	}
	_, err = c.SendBatch(t.Context(), "orders", messages)
	must(t, err)
}

func clientOf(t *testing.T, nodes ...*parts.Node) *client.Client {
	t.Helper()
	c, err := client.New(client.Config{Nodes: parts.URLs(nodes), Key: "dev"})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// loseNodes starts one node on a stale copy of its directory, which makes that node exit. It then kills
// another node while the cluster is under load.
func loseNodes(t *testing.T, nodes []*parts.Node, s server) {
	c := clientOf(t, nodes...)
	_, err := c.CreateQueue(t.Context(), "orders", client.Settings{})
	must(t, err)
	last := nodes[2]
	last.Kill()
	older := last.Data + "-older"
	must(t, os.CopyFS(older, os.DirFS(last.Data)))
	last.Start(t)
	for range 100 {
		_, err = c.Send(t.Context(), "orders", client.Message{Payload: []byte("a lamp")})
		must(t, err)
	}
	// Wait until the restarted node has acknowledged later entries, because only then is the saved copy stale.
	sent, err := c.Cluster(t.Context())
	must(t, err)
	await.Until(t, "every node has applied the sends", func() bool {
		now, err := c.Cluster(t.Context())
		behind := func(n client.Node) bool {
			return !n.Reachable || n.AppliedIndex < max(sent.Nodes[0].AppliedIndex, sent.Nodes[1].AppliedIndex)
		}
		return err == nil && len(now.Nodes) == 3 && !slices.ContainsFunc(now.Nodes, behind)
	})
	last.Kill()
	must(t, os.RemoveAll(last.Data))
	must(t, os.Rename(older, last.Data))
	last.Start(t)
	s.awaitFiring(t, "spoolraft-nodes", "SpoolraftOldCopy")
	last.Kill()
	for _, alert := range []string{"SpoolraftNodeLost", "SpoolraftNoRedundancy", "SpoolraftNodeNotServing"} {
		s.awaitFiring(t, "spoolraft-nodes", alert)
	}

	now, err := c.Cluster(t.Context())
	must(t, err)
	leader := nodes[slices.IndexFunc(nodes, func(n *parts.Node) bool { return n.Name == now.Leader })]
	lamps := slices.Repeat([]client.Message{{Payload: []byte("a lamp")}}, 100) // Send batches, so that many messages are in flight at the same time.
	for range 10 {
		go func() {
			for c := clientOf(t, leader); t.Context().Err() == nil; {
				_, _ = c.SendBatch(t.Context(), "orders", lamps)
			}
		}()
	}
	s.awaitData(t, "sends under way", `sum(spoolraft_http_batch_items_total{job="spoolraft-nodes", outcome="ok"}) > 10000`)
	for _, n := range nodes[:2] {
		if n != leader {
			n.Kill()
		}
	}
}

// loseTargets stops a node and removes it from service discovery, like a pod that cannot be scheduled.
func loseTargets(t *testing.T, nodes []*parts.Node, s server) {
	nodes[0].Kill()
	s.setTargets(t, "spoolraft-pending", nil)
}

// joinClusters makes a node of one cluster gossip with a node of another.
func joinClusters(t *testing.T, nodes []*parts.Node, _ server) {
	nodes[1].Kill()
	nodes[1].Flags = []string{"--join", nodes[0].Gossip}
	nodes[1].Start(t)
}

// moveClocks sets one node's clock an hour ahead, and then another node's an hour behind.
func moveClocks(t *testing.T, nodes []*parts.Node, s server) {
	move := func(n *parts.Node, offset string) {
		n.Kill()
		setClock(t, n, offset)
		n.Start(t)
	}
	move(nodes[0], "3600000")
	s.awaitFiring(t, "spoolraft-clocks", "SpoolraftClockOff")
	move(nodes[1], "-3600000")
}

func setClockBack(t *testing.T, nodes []*parts.Node, _ server) {
	nodes[0].Kill()
	setClock(t, nodes[0], "-3600000")
	nodes[0].Start(t)
}

// setClock shifts a node's clock by offset milliseconds. The shift takes effect when the node next starts.
func setClock(t *testing.T, n *parts.Node, offset string) {
	path := filepath.Join(t.TempDir(), "offset")
	must(t, os.WriteFile(path, []byte(offset), 0o600))
	n.Env = []string{"SPOOLRAFT_TEST_CLOCK_OFFSET_FILE=" + path}
}

// fillDisk restarts the first node on a small disk with so little free space that the node considers
// itself full.
func fillDisk(t *testing.T, nodes []*parts.Node, _ server) {
	nodes[0].Kill()
	mountSmallDisk(t, nodes[0])
	must(t, os.WriteFile(filepath.Join(nodes[0].Data, "else"), make([]byte, 70<<20), 0o600))
	nodes[0].Start(t)
}

// forgetAQueue sends to a queue without consumers until it has filled the disk.
func forgetAQueue(t *testing.T, nodes []*parts.Node, s server) {
	nodes[0].Kill()
	mountSmallDisk(t, nodes[0])
	nodes[0].Start(t)
	c := clientOf(t, nodes...)
	_, err := c.CreateQueue(t.Context(), "forgotten", client.Settings{})
	for err == nil {
		_, err = c.Send(t.Context(), "forgotten", client.Message{Payload: []byte(filler.Text(256 << 10))})
	}
	if !errors.Is(err, client.NodeFull) {
		t.Fatal(err)
	}
	s.awaitData(t, "an alert names the queue", `ALERTS{alertname="SpoolraftQueueFillsCluster", queue="forgotten", resource="disk"}`)
}

// mountSmallDisk replaces the data directory of a stopped node with an empty disk of 128 MiB.
func mountSmallDisk(t *testing.T, node *parts.Node) {
	if out, err := testtool.Command(t, testtool.Mount, "-t", "tmpfs", "-o", "size=128m", "tmpfs", node.Data).CombinedOutput(); err != nil {
		t.Fatalf("mount: %v\n%s", err, out)
	}
	t.Cleanup(func() {
		node.Kill()
		if out, err := exec.Command("umount", node.Data).CombinedOutput(); err != nil {
			t.Errorf("umount: %s", out)
		}
	})
}

// stallFollower gives one node a small disk, and sends large messages until that node cannot append
// to its log.
func stallFollower(t *testing.T, nodes []*parts.Node, s server) {
	fillDisk(t, nodes[2:], s)
	c := clientOf(t, nodes[:2]...)
	_, err := c.CreateQueue(t.Context(), "orders", client.Settings{})
	must(t, err)
	for range 40 {
		_, err = c.Send(t.Context(), "orders", client.Message{Payload: []byte(filler.Text(1 << 20))})
		must(t, err)
	}
	await.Until(t, "the status names the node and its error", func() bool {
		// A node that joins late can store all of those messages in its first log file. Only its next write fails.
		_, err := c.Send(t.Context(), "orders", client.Message{})
		must(t, err)
		now, err := c.Cluster(t.Context())
		return err == nil && now.MayFail == 0 && slices.ContainsFunc(now.Nodes, func(n client.Node) bool {
			return n.Name == nodes[2].Name && n.Behind == "log_write_failed" && strings.Contains(n.BehindDetail, "no space left")
		})
	})
}

// advertiseWrongly moves a node to a port that its peer does not learn, so that their link works in only one
// direction.
func advertiseWrongly(t *testing.T, nodes []*parts.Node, _ server) {
	nodes[1].Kill()
	nodes[1].Flags = []string{"--peer", parts.FreeAddress(t), "--advertise", parts.RefusingAddress(t)}
	nodes[1].Start(t)
}

func blockSchedule(t *testing.T, nodes []*parts.Node, _ server) {
	_, err := clientOf(t, nodes...).PutSchedule(t.Context(), "nightly", client.ScheduleSettings{Cron: "@daily", Queue: "missing"})
	must(t, err)
}

// neglectQueues fills a spool to its quota with a failed message and messages that have waited
// for two hours.
func neglectQueues(t *testing.T, nodes []*parts.Node, s server) {
	c := clientOf(t, nodes...)
	_, err := c.CreateQueue(t.Context(), "orders", client.Settings{MaxRetries: new(0)})
	must(t, err)
	for range 3 {
		_, err = c.Send(t.Context(), "orders", client.Message{Payload: []byte("a lamp")})
		must(t, err)
	}
	d, err := c.Receive(t.Context(), "orders", 0)
	must(t, err)
	must(t, c.Nack(t.Context(), d.Lease))
	for queue, retention := range map[string]int{"stalled": 0, "expiring": 60} {
		_, err = c.CreateQueue(t.Context(), queue, client.Settings{RetentionSeconds: &retention, LeaseTimeoutSeconds: new(0)})
		must(t, err)
		for range 2 {
			_, err = c.Send(t.Context(), queue, client.Message{Group: "customer-7"})
			must(t, err)
		}
		_, err = c.Receive(t.Context(), queue, 0)
		must(t, err)
	}
	_, err = c.UpdateSpool(t.Context(), "default", client.SpoolSettings{MaxMessages: new(int64(5))})
	must(t, err)
	s.awaitData(t, "a sample from before the expiry", `spoolraft_spool_expired_messages{job="spoolraft-queues"} == 0`)
	nodes[0].Kill()
	setClock(t, nodes[0], "7200000")
	nodes[0].Start(t)
}

// failDeliveries fails a grouped message in each of two queues. One moves to its dead-letter
// queue. The other stays and blocks its group, because its dead-letter queue was deleted.
func failDeliveries(t *testing.T, nodes []*parts.Node, _ server) {
	c := clientOf(t, nodes...)
	for queue, deleted := range map[string]bool{"emails": false, "bills": true} {
		dead, err := c.CreateQueue(t.Context(), queue+"-dead", client.Settings{})
		must(t, err)
		_, err = c.CreateQueue(t.Context(), queue, client.Settings{DeadLetterQueue: &dead.Name})
		must(t, err)
		if deleted {
			must(t, c.DeleteQueue(t.Context(), dead.Name, dead.UID))
		}
		_, err = c.Send(t.Context(), queue, client.Message{Payload: []byte("a lamp"), Group: "customer-7"})
		must(t, err)
		d, err := c.Receive(t.Context(), queue, 0)
		must(t, err)
		must(t, c.Fail(t.Context(), d.Lease))
	}
}

// deleteUnreadRecords deletes records that a consumer group has not read yet, as Kafka's retention
// would.
func deleteUnreadRecords(t *testing.T, brokers []string, topic, group string) {
	producer, err := kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.DefaultProduceTopic(topic))
	must(t, err)
	defer producer.Close()
	for range 6 {
		record := &kgo.Record{Value: []byte("12 EUR"), Headers: []kgo.RecordHeader{{Key: "Payment", Value: []byte(rand.Text())}}}
		must(t, producer.ProduceSync(t.Context(), record).FirstErr())
	}
	at := func(offset int64) (o kadm.Offsets) {
		o.AddOffset(topic, 0, offset, -1)
		return o
	}
	admin := kadm.NewClient(producer)
	must(t, admin.CommitAllOffsets(t.Context(), group, at(1)))
	deleted, err := admin.DeleteRecords(t.Context(), at(5))
	must(t, err)
	must(t, deleted.Error())
}

// breakChannels makes channels fail, each because something that it depends on is broken.
func breakChannels(t *testing.T, nodes []*parts.Node, s server) {
	redis := redistest.Start(t)
	kafka, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "payments"))
	must(t, err)
	t.Cleanup(kafka.Close)
	deleteUnreadRecords(t, kafka.ListenAddrs(), "payments", "late")
	locked, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.EnableSASL())
	must(t, err)
	t.Cleanup(locked.Close)
	c := clientOf(t, nodes...)
	_, err = c.CreateQueue(t.Context(), "orders", client.Settings{})
	must(t, err)
	for name, store := range map[string]*redistest.Server{"keys": redis, "cache": redistest.Start(t, "--maxmemory", "8mb", "--maxmemory-policy", "allkeys-lru")} {
		_, err = c.PutConnector(t.Context(), name, json.RawMessage(fmt.Sprintf(`{"type": "cache", "backend": "redis", "url": %q}`, store.URL())))
		must(t, err)
	}
	for name, config := range map[string]string{
		"quarantined": `{"signature": {"form": "github", "secrets": ["${SPOOLRAFT_SECRET_MISSING}"]}, "steps": [{"enqueue": {"queue": "orders"}}]}`,
		"degraded":    `{"deduplication": {"header": "Payment", "connector": "keys"}, "steps": [{"enqueue": {"queue": "orders"}}]}`,
		"evicting":    `{"deduplication": {"header": "Payment", "connector": "cache"}, "steps": [{"enqueue": {"queue": "orders"}}]}`,
		"unread": fmt.Sprintf(`{"deduplication": {"header": "Payment"}, "steps": [{"enqueue": {"queue": "orders"}}],
			"ingress": {"kafka": {"brokers": [%q], "topic": "misspelt", "group": "spoolraft"}}}`, kafka.ListenAddrs()[0]),
		"waiting": fmt.Sprintf(`{"deduplication": {"header": "Payment"}, "steps": [{"enqueue": {"queue": "missing"}}],
			"ingress": {"kafka": {"brokers": [%q], "topic": "payments", "group": "waiting"}}}`, kafka.ListenAddrs()[0]),
		"rejected": fmt.Sprintf(`{"deduplication": {"header": "Payment"}, "steps": [{"enqueue": {"queue": "orders"}}],
			"ingress": {"kafka": {"brokers": [%q], "topic": "payments", "group": "rejected"}}}`, locked.ListenAddrs()[0]),
		"late": fmt.Sprintf(`{"deduplication": {"header": "Payment"}, "steps": [{"enqueue": {"queue": "orders"}}],
			"ingress": {"kafka": {"brokers": [%q], "topic": "payments", "group": "late"}}}`, kafka.ListenAddrs()[0]),
	} {
		_, err = c.PutChannel(t.Context(), name, json.RawMessage(config))
		must(t, err)
	}
	readFaultyTopic(t, c)
	s.awaitData(t, "the channel is loaded", `spoolraft_channel_quarantined{channel="degraded"} == 0`)
	s.awaitData(t, "a channel without credentials counts as unread",
		`spoolraft_channel_kafka_unread_partitions{channel="rejected"} > 0 unless spoolraft_channel_kafka_topic_lag_records`)
	redis.Kill()
}

// shareKafkaGroup lets two clusters of one node each consume a topic in the same group.
func shareKafkaGroup(t *testing.T, nodes []*parts.Node, _ server) {
	kafka, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(2, "payments"))
	must(t, err)
	t.Cleanup(kafka.Close)
	for _, n := range nodes {
		c := clientOf(t, n)
		_, err = c.CreateQueue(t.Context(), "orders", client.Settings{})
		must(t, err)
		_, err = c.PutChannel(t.Context(), "payments", json.RawMessage(fmt.Sprintf(`{"deduplication": {"header": "Payment"}, "steps": [{"enqueue": {"queue": "orders"}}],
			"ingress": {"kafka": {"brokers": [%q], "topic": "payments", "group": "shared"}}}`, kafka.ListenAddrs()[0])))
		must(t, err)
	}
}

// mixUpKeyFiles gives each node its own SQS master key, and then damages the files.
func mixUpKeyFiles(t *testing.T, nodes []*parts.Node, _ server) {
	for _, n := range nodes {
		file := filepath.Join(t.TempDir(), "sqs.keys")
		must(t, os.WriteFile(file, []byte(strings.Repeat(n.Name, 21)+"A="), 0o600)) // The 44 characters are the base64 encoding of 32 bytes.
		n.Flags = []string{"--sqs-keys", file}
		n.Restart(t)
		must(t, os.WriteFile(file, []byte("not a key"), 0o600))
	}
}

func keepAnExpiringKey(t *testing.T, nodes []*parts.Node, _ server) {
	file := filepath.Join(t.TempDir(), "keys")
	must(t, os.WriteFile(file, []byte("key-of-the-web-shop expires="+time.Now().AddDate(0, 0, 1).Format(time.RFC3339)), 0o600))
	nodes[0].Flags = []string{"--insecure-any-key=false", "--keys", file}
	nodes[0].Restart(t)
}

// expiringCertificate returns a directory with a year-old certificate that expires in a day.
func expiringCertificate(t *testing.T) (dir string) {
	t.Helper()
	dir = t.TempDir()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	template := x509.Certificate{
		SerialNumber: big.NewInt(1), NotBefore: time.Now().AddDate(-1, 0, 0), NotAfter: time.Now().AddDate(0, 0, 1),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	certificate, err := x509.CreateCertificate(rand.Reader, &template, &template, key.Public(), key)
	must(t, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	must(t, err)
	for name, block := range map[string]*pem.Block{"tls.crt": {Type: "CERTIFICATE", Bytes: certificate}, "tls.key": {Type: "PRIVATE KEY", Bytes: private}} {
		must(t, os.WriteFile(filepath.Join(dir, name), pem.EncodeToMemory(block), 0o600))
	}
	return dir
}
