// Package kafkatest runs a real Apache Kafka for tests: brokers on loopback, from the
// packages that Maven has.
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

	"github.com/spoolraft/spoolraft/internal/testtool"
	"github.com/spoolraft/spoolraft/test/parts"
)

// patience bounds how long a broker may take until it answers.
const patience = 5 * time.Minute

// Broker is one of a cluster of its own.
type Broker struct {
	Plain string // address for clients that neither encrypt nor sign in
	TLS   string // for those that show a certificate of this broker's CA
	SASL  string // for those that encrypt, and sign in as [User]
	CA    *CA

	id            int32
	controllers   []string // of the whole cluster, in the order of their ids
	packages, dir string

	process *os.Process
	alive   *os.File      // the broker ends when this is closed, be it by the end of the tests
	ended   chan struct{} // closed when the process has
}

// Missing says why this machine has no Kafka, nil where it does. Root on Debian gets
// what it takes.
func Missing() error {
	_, err := install()
	return err
}

// Need skips a test where there is no Kafka.
func Need(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("a real Kafka broker needs its own processes")
	}
	if err := Missing(); err != nil {
		t.Skip(err)
	}
}

// Start returns a broker of the test's own, which ends with it.
func Start(t testing.TB) *Broker {
	t.Helper()
	return StartCluster(t, 1)[0]
}

// StartCluster returns brokers of the test's own, which are one cluster.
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

// Shared returns the broker of all tests of a package, whose TestMain calls [Main].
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

// Main runs the tests of a package, and then ends the broker that they shared.
func Main(m *testing.M) {
	code := m.Run()
	for _, b := range shared.brokers {
		b.Kill()
	}
	os.RemoveAll(shared.dir)
	os.Exit(code)
}

// start returns the brokers also where one of them fails.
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

// java is how the broker runs: it is to be there soon, and small.
func (b *Broker) java(args ...string) []string {
	java, _ := testtool.Find(testtool.Java) // install has found it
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

// Stop ends the broker as an operator does, who has others take over first.
func (b *Broker) Stop() {
	_ = b.process.Signal(syscall.SIGTERM) // it may have ended by itself
	<-b.ended
	b.Kill()
}

// Kill ends the broker at once. It keeps what it has stored.
func (b *Broker) Kill() {
	if b.alive != nil {
		b.alive.Close()
		<-b.ended
		b.alive = nil
	}
}

// Restart starts a broker that is down, where it was, and returns when it answers.
func (b *Broker) Restart() error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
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
			said, _ := os.ReadFile(b.file("log"))
			return fmt.Errorf("the Kafka broker does not respond: %w\n%s", err, said[max(0, len(said)-4_000):])
		} // else another test was trying whether a port is free
	}
}

// bound has a program end with whoever holds the other end of its third descriptor,
// also where the tests are killed.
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

// await returns when the broker is one of its cluster.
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
	who := kmsg.NewPtrMetadataRequest()
	who.Topics = []kmsg.MetadataRequestTopic{} // none; package kadm would keep the first answer for good
	for {
		m, err := who.RequestWith(ctx, client)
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
