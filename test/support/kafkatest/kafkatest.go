// Package kafkatest runs real Apache Kafka brokers on loopback for tests. It downloads them
// with Maven.
package kafkatest

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

// startTimeout bounds how long a broker may take to start responding.
const startTimeout = 5 * time.Minute

// Broker is a Kafka broker in a cluster that the tests started.
type Broker struct {
	Plain string // the address for clients that use neither TLS nor SASL
	TLS   string // the address for clients that present a certificate from this broker's CA
	SASL  string // the address for clients that use TLS and authenticate as [User]
	CA    *CA

	id            int32
	controllers   []string // the addresses of the cluster's controllers, ordered by ID
	packages, dir string

	process *os.Process
	alive   *os.File      // the write end of a pipe; closing the pipe kills the broker, and so does the exit of the test process
	ended   chan struct{} // closed when the process has exited
}

// Missing returns the reason why this machine cannot run Kafka, or nil if it can. It downloads
// the broker if necessary.
func Missing() error {
	_, err := install()
	return err
}

// Need skips a test in short mode, or if this machine cannot run Kafka.
func Need(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("a real Kafka broker needs its own processes")
	}
	testtool.Need(t, testtool.Java)
	if err := Missing(); err != nil {
		t.Skip(err)
	}
}

// Start starts a broker for one test, and kills it when the test ends.
func Start(t testing.TB) *Broker {
	t.Helper()
	return StartCluster(t, 1)[0]
}

// StartCluster starts a cluster of brokers for one test, and kills them when the test ends.
func StartCluster(t testing.TB, size int) []*Broker {
	t.Helper()
	Need(t)
	brokers, err := start(t, t.TempDir(), size)
	for _, b := range brokers {
		t.Cleanup(b.Kill)
	}
	if err != nil {
		t.Fatal(err)
	}
	return brokers
}

var shared struct {
	once    sync.Once
	dir     string
	brokers []*Broker
	err     error
}

// Shared returns a broker that all tests of a package share. The package's TestMain must call
// [Main].
func Shared(t *testing.T) *Broker {
	t.Helper()
	shared.once.Do(func() {
		if shared.dir, shared.err = os.MkdirTemp("", "spoolraft-kafka-*"); shared.err == nil {
			shared.brokers, shared.err = start(t, shared.dir, 1)
		}
	})
	if shared.err != nil {
		t.Fatal(shared.err)
	}
	return shared.brokers[0]
}

// Main runs the tests of a package, and then kills their shared broker.
func Main(m *testing.M) {
	code := m.Run()
	for _, b := range shared.brokers {
		b.Kill()
	}
	os.RemoveAll(shared.dir)
	os.Exit(code)
}

// start starts a cluster. It returns the brokers even if one of them fails, so that the caller
// can kill the others.
func start(t testing.TB, dir string, size int) ([]*Broker, error) {
	t.Helper()
	packages, err := install()
	if err != nil {
		return nil, err
	}
	ca, err := newCA()
	if err != nil {
		return nil, err
	}
	controllers := make([]string, size)
	for n := range controllers {
		controllers[n] = parts.FreeAddress(t)
	}
	brokers, errs := make([]*Broker, size), make([]error, size)
	var started sync.WaitGroup
	for n := range brokers {
		b := &Broker{
			Plain: parts.FreeAddress(t), TLS: parts.FreeAddress(t), SASL: parts.FreeAddress(t), CA: ca,
			id: int32(n + 1), controllers: controllers, packages: packages, dir: filepath.Join(dir, fmt.Sprint("broker-", n+1)),
		}
		brokers[n] = b
		started.Go(func() {
			if errs[n] = b.format(); errs[n] == nil {
				errs[n] = b.Restart()
			}
		})
	}
	started.Wait()
	return brokers, errors.Join(errs...)
}

// java returns a Java command line that is tuned for a fast start and little memory.
func (b *Broker) java(args ...string) []string {
	java, _ := testtool.Find(testtool.Java) // the install function has already verified that Java exists
	return append([]string{
		java, "-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
		"-cp", filepath.Join(b.packages, "*"),
	}, args...)
}

func (b *Broker) file(name string) string { return filepath.Join(b.dir, name) }

// Segment returns the file that holds a partition's first records. Shortening it while the
// broker is down simulates the loss of unflushed records.
func (b *Broker) Segment(topic string, partition int32) string {
	return filepath.Join(b.file("data"), fmt.Sprint(topic, "-", partition), "00000000000000000000.log")
}

func (b *Broker) format() error {
	settings, err := b.settings()
	if err != nil {
		return err
	}
	if err := os.Mkdir(b.dir, 0o700); err != nil {
		return err
	}
	if err := os.WriteFile(b.file("settings"), []byte(settings), 0o600); err != nil {
		return err
	}
	const cluster = "c3Bvb2xyYWZ0LXRlc3RzIQ"
	format := b.java("kafka.tools.StorageTool", "format", "-t", cluster, "-c", b.file("settings"),
		"--add-scram", fmt.Sprintf("SCRAM-SHA-256=[name=%s,password=%s]", User, Password),
		"--add-scram", fmt.Sprintf("SCRAM-SHA-512=[name=%s,password=%s]", User, Password))
	if out, err := exec.Command(format[0], format[1:]...).CombinedOutput(); err != nil {
		return fmt.Errorf("cannot format the storage of Kafka: %w\n%s", err, out)
	}
	return nil
}

// Stop shuts the broker down gracefully, so that other brokers take over its partitions first.
func (b *Broker) Stop() {
	_ = b.process.Signal(syscall.SIGTERM) // the process may already have exited
	<-b.ended
	b.Kill()
}

// Kill ends the broker immediately. Its data stays on disk.
func (b *Broker) Kill() {
	if b.alive != nil {
		b.alive.Close()
		<-b.ended
		b.alive = nil
	}
}

// Restart starts a stopped broker with the same addresses and data, and waits until it
// responds.
func (b *Broker) Restart() error {
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	for {
		if err := b.run(); err != nil {
			return err
		}
		err := b.await(ctx)
		if err == nil {
			return nil
		}
		b.Kill()
		if ctx.Err() != nil {
			output, _ := os.ReadFile(b.file("log"))
			return fmt.Errorf("the Kafka broker does not respond: %w\n%s", err, output[max(0, len(output)-4_000):])
		} // Otherwise try again, because another test may have held one of the ports briefly.
	}
}

// bound is a shell script that runs a program and kills it when the pipe on descriptor 3 is
// closed. The program therefore ends even if the test process is killed.
const bound = `(cat <&3 >/dev/null; kill -9 $$) & exec "$@" 3<&-`

func (b *Broker) run() error {
	log, err := os.Create(b.file("log"))
	if err != nil {
		return err
	}
	defer log.Close()
	end, alive, err := os.Pipe()
	if err != nil {
		return err
	}
	defer end.Close()
	process := exec.Command("sh", append([]string{"-c", bound, "sh"}, b.java("kafka.Kafka", b.file("settings"))...)...)
	process.Stdout, process.Stderr, process.ExtraFiles = log, log, []*os.File{end}
	if err := process.Start(); err != nil {
		alive.Close()
		return err
	}
	ended := make(chan struct{})
	b.process, b.alive, b.ended = process.Process, alive, ended
	go func() {
		defer close(ended)
		_ = process.Wait()
	}()
	return nil
}

// await waits until the broker has joined its cluster.
func (b *Broker) await(ctx context.Context) error {
	for {
		if c, err := net.Dial("tcp", b.Plain); err == nil {
			c.Close()
			break
		}
		select {
		case <-b.ended:
			return fmt.Errorf("it ended")
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(50 * time.Millisecond):
		}
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Plain))
	if err != nil {
		return err
	}
	defer client.Close()
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{} // Request no topics. The raw request avoids package kadm, which would cache the first response.
	for {
		m, err := request.RequestWith(ctx, client)
		if err == nil && slices.ContainsFunc(m.Brokers, func(one kmsg.MetadataResponseBroker) bool { return one.NodeID == b.id }) {
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(50 * time.Millisecond):
		}
	}
}
