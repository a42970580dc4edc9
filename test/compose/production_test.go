//go:build docker && linux

package compose

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/releases"
	"github.com/spoolraft/spoolraft/test/support/testtier"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

const (
	productionPage = "../../docs/operations/compose.md"
	releasedImage  = "spoolraft:released"
	brokenImage    = "spoolraft:broken"

	// These variables give the binaries to the test's second process, which has no network to download modules with.
	currentBinary  = "TEST_CURRENT_BINARY"
	releasedBinary = "TEST_RELEASED_BINARY"
)

// TestProduction tries the page on Compose in production, on machines that each have a Docker engine.
func TestProduction(t *testing.T) {
	testtier.Need(t, testtier.Nightly, "starts a Docker engine for each machine")
	testtool.Env(t, testtool.Mount, testtool.CurrentCompose, dockerd, ip, scp)
	releases.Latest().Need(t)
	if os.Getenv(currentBinary) == "" {
		runInNamespaces(t)
		return
	}
	t.Run("page", testPage)
	t.Run("defaults", testDefaults)
	t.Run("faults", testFaults)
	t.Run("mistakes", testMistakes)
}

// runInNamespaces runs the test again in a process with its own network, whose end also ends every machine.
func runInNamespaces(t *testing.T) {
	t.Setenv("CGO_ENABLED", "0")
	released, err := parts.BuildRelease(t.TempDir(), "-trimpath")
	if err != nil {
		t.Fatal(err)
	}
	selection := "^" + t.Name() + "$"
	if _, subtests, found := strings.Cut(flag.Lookup("test.run").Value.String(), "/"); found {
		selection += "/" + subtests
	}
	cmd := exec.Command("unshare", "--net", "--pid", "--fork", "--kill-child", "--mount-proc", os.Args[0], "-test.v", "-test.timeout=40m", "-test.run="+selection)
	cmd.Env = append(testtool.Unhidden(), "GOPROXY=off", releasedBinary+"="+released, currentBinary+"="+parts.Build(t, "-trimpath"))
	out, err := cmd.CombinedOutput()
	t.Logf("%s", out)
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(string(out), "--- SKIP") {
		t.Error("a part of the test was skipped")
	}
}

// fromPage returns the first group of each match of a pattern in the page.
func fromPage(t *testing.T, pattern string) (found []string) {
	t.Helper()
	page, err := os.ReadFile(productionPage)
	if err != nil {
		t.Fatal(err)
	}
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(string(page), -1) {
		found = append(found, match[1])
	}
	if len(found) == 0 {
		t.Fatalf("nothing on the page matches %s", pattern)
	}
	return found
}

// currentImage returns the name that the page gives to the image of this source.
func currentImage(t *testing.T) string { return fromPage(t, `image IMAGE=(\S+)`)[0] }

// operate runs a script on the operator's computer, with the functions that the page loads. Its function
// compose runs Compose on a machine.
func (s *site) operate(format string, args ...any) string {
	s.t.Helper()
	return s.run("%s; compose() { _compose \"$@\"; }\n%s", fromPage(s.t, `\$ (source \S+);`)[0], fmt.Sprintf(format, args...))
}

// makeMistake runs a function of the mistakes that the tests of systemd make too.
func (s *site) makeMistake(name string) {
	s.t.Helper()
	const script = "set +e; source $REPO/test/operations/testdata/machines/mistakes.sh; NETWORK=10.0.1. NEW=%s BROKEN=%s; %s; true"
	if wrong := s.operate(script, currentImage(s.t), brokenImage, name); wrong != "" {
		s.t.Fatalf("%s:\n%s", name, wrong)
	}
}

// backUpOften gives n3 a backup every two seconds.
func (s *site) backUpOften() {
	s.t.Helper()
	s.operate(`echo 'services: {backup: {command: [backup, /backups/n3, --every, 2s, --keep, "8"]}}' > prod/compose/n3/compose.override.yaml; upgrade n3`)
}

// testPage follows the page as it is typed, and then examines the machines.
func testPage(t *testing.T) {
	s := newSite(t, os.Getenv(currentBinary))
	parts.RunPage(t, s.shell(), productionPage, 10, strings.NewReplacer())
	if t.Failed() {
		return
	}
	for _, name := range services {
		s.machines[name].checkPorts()
		s.machines[name].checkKeys()
		if volumes := s.machines[name].run("docker volume ls --quiet"); volumes != "" {
			t.Errorf("%s keeps its data in directories, but has the volumes %s", name, volumes)
		}
	}
	for _, node := range s.status().Nodes {
		if limit := int64(2 << 30); node.MemoryBytes > limit || node.MemoryBytes < limit*8/10 {
			t.Errorf("%s counts on %d bytes of memory, but its limit is %d", node.Name, node.MemoryBytes, limit)
		}
	}

	s.operate("for n in n1 n2 n3; do compose $n down --volumes; done; install_all; healthy")
	s.checkOrder()

	s.backUpOften()
	for _, step := range []string{"add", "use", "finish"} {
		s.operate("spoolraft cluster prepare prod --new-ca %s; install_all; sleep 3", step) // The runbook has this pause.
		s.machines["n3"].awaitAnotherBackup()                                               // The backups restart with the new CAs.
	}
	if status := s.run("spoolraft cluster status"); !strings.Contains(status, "The last backup was confirmed") {
		t.Errorf("the status lacks the backup:\n%s", status)
	}
	s.operate("healthy")
	s.checkOrder()
}

// checkOrder checks that the cluster still knows the page's message.
func (s *site) checkOrder() {
	s.t.Helper()
	if got := s.run("spoolraft send orders 'two lamps' --dedup-key order-1"); !strings.Contains(got, "already there") {
		s.t.Errorf("a repeated send prints %q", got)
	}
}

// checkPorts checks that only the ports for clients listen on the machine's public address.
func (m *machine) checkPorts() {
	t := m.site.t
	t.Helper()
	got := strings.Split(m.run(`ss -Hlntu | awk '{print $1, $5}' | LC_ALL=C sort`), "\n")
	want := []string{"tcp *:8443", "tcp *:9324", "tcp " + m.address() + ":7000", "tcp " + m.address() + ":7946", "udp " + m.address() + ":7946"}
	if !slices.Equal(got, want) {
		t.Errorf("%s listens on %q, want %q", m.name, got, want)
	}
	for address, want := range map[string]error{
		m.address() + ":7000":       nil,
		m.address() + ":7946":       nil,
		m.publicAddress() + ":7000": syscall.ECONNREFUSED,
		m.publicAddress() + ":7946": syscall.ECONNREFUSED,
		m.publicAddress() + ":8443": nil,
	} {
		if err := dial("tcp", address); !errors.Is(err, want) {
			t.Errorf("dialing %s returns %v, want %v", address, err, want)
		}
	}
	if err := dial("udp", m.publicAddress()+":7946"); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("a datagram to the public gossip port of %s returns %v, want a refusal", m.name, err)
	}
}

// dial connects to an address. With UDP, it also sends a datagram and waits for the answer, which may be a refusal.
func dial(network, address string) error {
	const timeout = 10 * time.Second
	conn, err := net.DialTimeout(network, address, timeout)
	if err != nil {
		return err
	}
	defer conn.Close()
	if network == "udp" {
		_, sendErr := conn.Write([]byte{0})
		deadlineErr := conn.SetReadDeadline(time.Now().Add(timeout))
		_, readErr := conn.Read(make([]byte, 1))
		return errors.Join(sendErr, deadlineErr, readErr)
	}
	return nil
}

// checkKeys checks that the node is unprivileged, and that another user can read no secret, even in a home directory that is open to all.
func (m *machine) checkKeys() {
	t := m.site.t
	t.Helper()
	const secrets = "grep -rlsE 'PRIVATE KEY|SPOOLER_KEY=' /srv/home"
	m.run("chmod 755 /srv/home %s", m.name)
	if got := m.run(secrets + " | wc -l"); got != "3" {
		t.Errorf("%s has %s files with secrets, want two TLS keys and the key for backups", m.name, got)
	}
	if got := m.run("setpriv --reuid 1234 --regid 1234 --clear-groups sh -c %s", quoted("ls "+m.name+" > /dev/null && { "+secrets+"; true; }")); got != "" {
		t.Errorf("another user of %s can read %s", m.name, got)
	}
	privileges := m.run("cd %s && grep -E '^(Uid|CapBnd)' /proc/$(docker inspect -f '{{.State.Pid}}' $(docker compose ps -q node))/status | cut -f 2", m.name)
	if privileges != "65532\n0000000000000000" {
		t.Errorf("the user and the capabilities of %s are %q", m.name, privileges)
	}
}

func (s *site) status() client.Cluster {
	s.t.Helper()
	status, err := s.client(client.Config{}, services...).Cluster(s.t.Context())
	if err != nil {
		s.t.Fatal(err)
	}
	return status
}

// testDefaults gives only --compose. The files belong to an ordinary user, and no directory is created for the nodes.
func testDefaults(t *testing.T) {
	s := newSite(t, os.Getenv(currentBinary))
	s.operate(`make -C $REPO image IMAGE=spoolraft:current
		spoolraft cluster prepare prod n1=10.0.1.1 n2=10.0.1.2 n3=10.0.1.3 --compose spoolraft:current
		for n in n1 n2 n3; do
			docker save spoolraft:current | ssh root@$n docker load
			scp -r prod/compose/$n root@$n:
			ssh root@$n chown -R 1000:1000 $n
			compose $n up -d
		done
		compose n1 exec -T node /spoolraft cluster bootstrap
		spoolraft context use prod
		healthy
		spoolraft queue create orders --dedup-window 1h
		spoolraft send orders 'two lamps' --dedup-key order-1
		for n in n1 n2 n3; do compose $n down; done
		for n in n1 n2 n3; do compose $n up -d; done
		healthy`)
	s.machines["n1"].checkKeys()
	s.checkOrder()
	s.operate("compose n2 down --volumes; compose n2 up -d; spoolraft cluster add n2; healthy")
	s.checkOrder()
}

// testFaults sets up the latest release, and takes it through an operator's events under traffic.
func testFaults(t *testing.T) {
	s := newSite(t, os.Getenv(currentBinary))
	image := currentImage(t)
	s.run(`mkdir -p released/data && cp $%s released && docker build --file $REPO/tools/prebuilt.Dockerfile --tag %s released`, releasedBinary, releasedImage)
	// The page still builds the current image, but installs the released one.
	parts.RunPage(t, s.shell(), productionPage, 10, strings.NewReplacer("IMAGE="+image, "IMAGE="+image, image, releasedImage))
	if t.Failed() {
		return
	}
	for _, name := range services {
		s.run("docker save %s | ssh root@%s docker load", image, name)
	}
	load := s.startTraffic()
	survived := func(event string) {
		t.Helper()
		s.operate("healthy")
		load.awaitProgress()
		t.Logf("%5d sends after %s", len(load.acknowledged()), event)
	}
	survived("the setup")

	released := s.versions()
	s.changeImage(image)
	if now := s.versions(); len(now) != 1 || slices.Equal(now, released) {
		t.Fatalf("after the upgrade from %q, the nodes run %q", released, now)
	}
	survived(fmt.Sprint("the upgrade from ", released, " to ", s.versions()))
	s.changeImage(releasedImage)
	if now := s.versions(); !slices.Equal(now, released) {
		t.Fatalf("after the rollback to %q, the nodes run %q", released, now)
	}
	survived("the rollback")
	s.changeImage(image)
	s.run("spoolraft cluster finish-upgrade")
	survived("the finished upgrade")

	leader := s.machines[s.status().Leader]
	leader.stopEngine()
	load.awaitProgress()
	leader.startEngine()
	survived("a restart of the leader's engine")

	for _, late := range []part{privateAddress, dataDisk} {
		s.machines[s.status().Leader].rebootWithout(late, load.awaitProgress)
		survived("a power failure of the leader, with a late " + string(late))
	}

	dead := s.machines[s.status().Leader]
	dead.powerOff()
	load.awaitProgress()
	s.run("rm -r %s", dead.name)
	dead.boot()
	s.operate(`n=%s; docker save %s | ssh root@$n docker load; %s; install_node $n; spoolraft cluster add $n`,
		dead.name, image, fromPage(t, `do (ssh root@\$n install -d .*); done`)[0])
	survived("the replacement of the leader's dead machine")

	s.renewCertificates()
	survived("a renewal of the certificates")
	load.account(func(string) bool { return false })
}

// testMistakes makes an operator's ordinary mistakes under traffic, and then pastes the restore from its page.
func testMistakes(t *testing.T) {
	s := newSite(t, os.Getenv(currentBinary))
	parts.RunPage(t, s.shell(), productionPage, 10, strings.NewReplacer())
	if t.Failed() {
		return
	}
	for _, name := range services {
		s.machines[name].run(`printf 'FROM %s\nCMD ["no-such-command"]\n' | docker build --tag %s -`, currentImage(t), brokenImage)
	}
	load := s.startTraffic()
	survive := func(mistake string) {
		t.Helper()
		s.makeMistake(mistake + "; succeeds healthy")
		load.awaitProgress()
		t.Logf("%5d sends after %s", len(load.acknowledged()), mistake)
	}
	first := s.machines["n1"].awaitNewBackup("")
	for _, mistake := range parts.OrdinaryMistakes {
		survive(mistake)
	}
	if backups := s.machines["n1"].run("ls /var/backups/spoolraft/n1/*"); backups != first {
		t.Errorf("after its restarts, n1 has the backups\n%s", backups)
	}

	s.backUpOften()
	inBackup := load.acknowledged()
	s.machines["n3"].awaitAnotherBackup() // This one may have begun earlier.
	s.run("scp -p root@n3:%s cluster.backup", s.machines["n3"].awaitAnotherBackup())
	load.awaitProgress()
	s.makeMistake("restore_from_the_page")
	beforeRestore := load.acknowledged()
	s.operate("healthy")
	load.awaitProgress()
	load.account(func(key string) bool { return inBackup[key] == "" && beforeRestore[key] != "" })

	s.makeMistake("lose_the_directory")
	s.checkOrder()
}

// versions returns the different versions that the nodes run.
func (s *site) versions() (all []string) {
	s.t.Helper()
	for _, node := range s.status().Nodes {
		all = append(all, node.Version)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// changeImage upgrades or rolls back.
func (s *site) changeImage(image string) {
	s.t.Helper()
	s.operate("use_release %s; upgrade", image)
}

// rebootWithout cuts the power, and attaches a part only after the node has failed without it.
func (m *machine) rebootWithout(late part, meanwhile func()) {
	t := m.site.t
	t.Helper()
	m.powerOff()
	m.boot(late)
	await.UntilState(t, "restarts of "+m.name, func() (bool, string) {
		out, _ := m.try("docker inspect -f '{{.RestartCount}}' spoolraft-%s-node-1", m.name)
		restarts, _ := strconv.Atoi(out) // An error message counts as no restart.
		return restarts >= 3, out
	})
	meanwhile()
	t.Logf("Without its %s, the node logs: %s", late, m.run("docker logs --tail 1 spoolraft-%s-node-1", m.name))
	if written := m.site.run("find %s/srv/spoolraft -mindepth 2", m.name); written != "" {
		t.Errorf("the node wrote beneath its mount point: %s", written)
	}
	m.attach(late)
}

// renewCertificates replaces all keys and certificates, and waits until each node serves with its new one, without a restart.
func (s *site) renewCertificates() {
	s.t.Helper()
	const starts = `for n in n1 n2 n3; do ssh root@$n docker inspect -f {{.State.StartedAt}} spoolraft-$n-node-1; done`
	started := s.run(starts)
	s.operate("spoolraft cluster prepare prod --new-keys; install_all")
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(s.run("cat prod/ca.crt")))
	for _, name := range services {
		renewed, _ := pem.Decode([]byte(s.run("cat %s", filepath.Join("prod/nodes", name, "api/tls.crt"))))
		await.UntilState(s.t, "the new certificate of "+name, func() (bool, error) {
			conn, err := tls.Dial("tcp", s.machines[name].address()+":8443", &tls.Config{RootCAs: roots})
			if err != nil {
				return false, err
			}
			defer conn.Close()
			return slices.Equal(conn.ConnectionState().PeerCertificates[0].Raw, renewed.Bytes), nil
		})
	}
	if s.run(starts) != started {
		s.t.Error("the renewal restarted a node")
	}
}

func (m *machine) newestBackup() string {
	m.site.t.Helper()
	return m.run("find /var/backups/spoolraft/%s -name '*.backup' | sort | tail -n 1", m.name)
}

// awaitAnotherBackup returns the path of a backup that the machine finishes from now on.
func (m *machine) awaitAnotherBackup() string {
	m.site.t.Helper()
	return m.awaitNewBackup(m.newestBackup())
}

// awaitNewBackup returns the path of the machine's newest backup, once that is not the given one.
func (m *machine) awaitNewBackup(before string) (path string) {
	m.site.t.Helper()
	await.UntilState(m.site.t, "a backup on "+m.name, func() (bool, string) {
		path = m.newestBackup()
		return path != before, path
	})
	return path
}
