package system

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/spoolraft/spoolraft/test/compare/internal/load"
)

// CachedKafka returns the directory into which package kafkatest has downloaded Kafka, or "" if there is
// no such directory.
func CachedKafka() string {
	cache, _ := os.UserCacheDir() // If there is no cache directory, the pattern below matches nothing.
	found, _ := filepath.Glob(filepath.Join(cache, "spoolraft-test", "kafka-*.*"))
	if len(found) == 0 {
		return ""
	}
	return found[len(found)-1]
}

// Kafka runs brokers that are also controllers, from a directory of JAR files.
func Kafka(name, java, jars string) System {
	omits := func(s Setting, o Operation) bool { return s.TLS || o != Fill }
	return System{Name: name, Omits: omits, Start: func(ctx context.Context, s *Site) (Cluster, error) {
		classes := filepath.Join(jars, "*")
		var errs [Nodes]error
		var wg sync.WaitGroup
		for node := range Nodes {
			config := s.path(node, ".properties")
			if errs[node] = os.WriteFile(config, []byte(kafkaConfig(s, node)), 0o600); errs[node] != nil {
				break
			}
			wg.Go(func() {
				const clusterID = "c3Bvb2xyYWZ0LWNvbXBhcg"
				format := exec.CommandContext(ctx, java, "-XX:TieredStopAtLevel=1", "-cp", classes, "kafka.tools.StorageTool", "format", "-t", clusterID, "-c", config)
				if out, err := format.CombinedOutput(); err != nil {
					errs[node] = fmt.Errorf("cannot format the storage: %w: %s", err, out)
					return
				}
				// Use the same heap size as Kafka's own start script.
				errs[node] = s.start(node, java, "-Xms1g", "-Xmx1g", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", classes, "kafka.Kafka", config)
			})
		}
		wg.Wait()
		return kafka{s}, errors.Join(errs[:]...)
	}}
}

// kafkaConfig returns the configuration file of a Kafka node. The controller listens on the port that the
// site reserves for spoolraft's gossip.
func kafkaConfig(s *Site, node int) string {
	var voters []string
	for id, a := range s.nodes {
		voters = append(voters, fmt.Sprint(id, "@", a.gossip))
	}
	a := s.nodes[node]
	return fmt.Sprintf(`process.roles=broker,controller
node.id=%d
controller.quorum.voters=%s
listeners=CLIENT://%s,PEER://%s,CONTROLLER://%s
advertised.listeners=CLIENT://%[3]s,PEER://%[6]s
listener.security.protocol.map=CLIENT:PLAINTEXT,PEER:PLAINTEXT,CONTROLLER:PLAINTEXT
inter.broker.listener.name=PEER
controller.listener.names=CONTROLLER
log.dirs=%s
`, node, strings.Join(voters, ","), a.client, a.peer, a.gossip, a.advertised, s.path(node, ""))
}

type kafka struct{ site *Site }

func (c kafka) Usage() (Usage, error) { return c.site.usage() }

// dial returns a client that closes when ctx ends. It is an idempotent producer that waits for all
// replicas, and it finds the partition's leader by itself.
func (c kafka) dial(ctx context.Context, node int) (*kgo.Client, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(c.site.nodes[node].client),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RecordDeliveryTimeout(requestTimeout))
	if err == nil {
		context.AfterFunc(ctx, client.Close)
	}
	return client, err
}

// Create makes a topic with one partition, so that the topic has a single order of messages, as a queue
// does.
func (c kafka) Create(ctx context.Context, q Queue) (leader int, err error) {
	config := map[string]*string{"min.insync.replicas": new("2")}
	if !c.site.Lazy {
		config["flush.messages"] = new("1")
	}
	err = eventually(ctx, func() error {
		// Create a new client for each attempt, so that cached metadata and a long backoff do not carry over from
		// earlier attempts.
		ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		client, err := c.dial(ctx, 0)
		if err != nil {
			return err
		}
		admin := kadm.NewClient(client)
		if _, err := admin.CreateTopic(ctx, 1, Nodes, config, q.Name); err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
			return err
		}
		topics, err := admin.ListTopics(ctx, q.Name)
		if err != nil {
			return err
		}
		partition := topics[q.Name].Partitions[0]
		if leader = int(partition.Leader); len(partition.ISR) != Nodes {
			return errors.New("the partition's replicas are not ready")
		}
		return nil
	})
	return leader, err
}

func (c kafka) Connect(ctx context.Context, q Queue, node int) (load.Client, error) {
	client, err := c.dial(ctx, node)
	if err != nil {
		return nil, err
	}
	// The first record waits for a producer ID, which can take seconds on a new cluster.
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: q.Name}).FirstErr(); err != nil {
		return nil, err
	}
	return func(key string, payload []byte) error {
		records := make([]*kgo.Record, 0, q.Batch)
		for key, payload := range q.messages(key, payload) {
			records = append(records, &kgo.Record{Topic: q.Name, Key: []byte(key), Value: payload})
		}
		return client.ProduceSync(context.Background(), records...).FirstErr()
	}, nil
}

// Delete is not implemented. Kafka runs only batched sends, which get a cluster of their own and so
// never need to delete their topic.
func (c kafka) Delete(context.Context, Queue) error { return errors.ErrUnsupported }
