package deploy

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/filler"
	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

// installation is the chart's StatefulSet, with real nodes as its pods.
type installation struct {
	*kubelet
	pods   []pod
	kill   []func()
	values []string // the chart's values
}

// newInstallation prepares the secrets of three pods, but starts none.
func newInstallation(t *testing.T, values ...string) *installation {
	in := &installation{kubelet: &kubelet{t, t.TempDir(), parts.LoopbackNetwork(), map[string]map[string]string{}}, values: values}
	in.run(fmt.Sprintf("cluster prepare prod spoolraft-0=%s spoolraft-1=%s spoolraft-2=%s --host spoolraft,%[2]s,%[3]s", in.address(0), in.address(1), in.address(2)))
	in.run("context use prod")
	in.loadSecrets()
	return in
}

// spoolraft returns a CLI command as an operator would run it. The CLI reads its saved context from the
// installation's directory.
func (in *installation) spoolraft(args ...string) *exec.Cmd {
	cmd := exec.Command(binary(in.t), args...)
	cmd.Dir, cmd.Env = in.dir, []string{"XDG_CONFIG_HOME=" + in.dir}
	return cmd
}

func (in *installation) run(line string) string {
	in.t.Helper()
	return output(in.t, in.spoolraft(strings.Fields(line)...))
}

// loadSecrets fills the Kubernetes secrets from the files under prod/nodes, as the manual describes.
func (in *installation) loadSecrets() {
	load := func(node string, names ...string) map[string]string {
		files := map[string]string{}
		for _, name := range names {
			data, err := os.ReadFile(filepath.Join(in.dir, "prod/nodes", node, name))
			must(in.t, err)
			files[name] = string(data)
		}
		return files
	}
	for _, node := range []string{"spoolraft-0", "spoolraft-1", "spoolraft-2"} {
		in.secrets[node] = load(node, "tls.crt", "tls.key", "ca.crt")
	}
	in.secrets["spoolraft"] = load("spoolraft-0", "keys", "gossip.keys", "sqs.keys", "ca.crt")
	in.secrets["spoolraft-api"] = load("spoolraft-0/api", "tls.crt", "tls.key", "ca.crt")
	_, key, _ := strings.Cut(load("spoolraft-0", "backup.env")["backup.env"], "SPOOLER_KEY=")
	in.secrets["spoolraft-backup"] = map[string]string{"SPOOLER_KEY": strings.TrimSpace(key)}
}

// replacePods kills all pods, renders the chart with the given values, and starts the resulting pods.
func (in *installation) replacePods(values ...string) {
	for _, kill := range in.kill {
		kill()
	}
	in.pods, in.kill = nil, nil
	m := decode(in.t, render(in.t, slices.Concat(in.values, values)...))
	set := m.set
	in.secrets[m.size.Name] = m.size.Data
	for i := range int(*set.Spec.Replicas) {
		p := in.pod(fmt.Sprintf("%s-%d", set.Name, i), i, set.Spec.Template)
		in.pods, in.kill = append(in.pods, p), append(in.kill, background(in.t, p.command(binary(in.t), p.spec.Containers[0])))
	}
}

// exec runs spoolraft in a pod.
func (in *installation) exec(number int, stdin, line string) string {
	in.t.Helper()
	p := in.pods[number]
	return output(in.t, withInput(stdin, p.command(binary(in.t), p.spec.Containers[0], strings.Fields(line)...)))
}

// get requests a URL on a new connection, and verifies the certificate for the service's name.
func (in *installation) get(url string) (res *http.Response, body string, err error) {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(in.secret("spoolraft", "ca.crt")))
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: roots, ServerName: "spoolraft"}}}
	if res, err = client.Get(url); err != nil {
		return nil, "", err
	}
	defer res.Body.Close()
	data, err := io.ReadAll(res.Body)
	return res, string(data), err
}

// awaitProbes waits until every probe of every pod passes.
func (in *installation) awaitProbes() {
	for _, p := range in.pods {
		c := p.spec.Containers[0]
		for _, probe := range []*corev1.Probe{c.StartupProbe, c.LivenessProbe, c.ReadinessProbe} {
			url := p.url(probe.HTTPGet.Scheme, probe.HTTPGet.Port.StrVal, probe.HTTPGet.Path)
			await.UntilState(in.t, url, func() (bool, string) {
				res, body, err := in.get(url)
				return err == nil && res.StatusCode == http.StatusOK, fmt.Sprint(body, err)
			})
		}
	}
}

// The test follows docs/operations/kubernetes.md with the chart's containers as processes. Its
// backups go through a real S3 server.
func TestPods(t *testing.T) {
	for _, tool := range []testtool.Tool{testtool.Helm, testtool.Rclone} {
		testtool.Need(t, tool)
	}
	store := startS3(t)
	in := newInstallation(t, declared...)
	in.replacePods()
	await.UntilState(t, "an empty pod says that it waits", func() (bool, string) {
		_, body, _ := in.get(in.pods[0].url("https", "http", "/readyz"))
		return strings.Contains(body, "cluster bootstrap"), body
	})
	in.exec(0, "", "cluster bootstrap")
	in.awaitProbes()
	in.run("schedule get leap")
	if topic := in.run("topic get events"); !strings.Contains(topic, "audit:eu") {
		t.Errorf("the declared subscription is missing: %s", topic)
	}
	payload := filler.Text(520_000) // large enough that rclone uploads the stream in parts
	output(t, withInput(payload, in.spoolraft("send", "orders", "--dedup-key", "before")))

	in.run("key sqs")
	if _, body, err := in.get(in.pods[2].url("https", "sqs", "/?Action=ListQueues")); err != nil || !strings.Contains(body, "MissingAuthenticationToken") {
		t.Errorf("the SQS port responds with %q, %v", body, err)
	}

	checkRenewal(t, in)
	store.awaitBucket()
	checkCronJob(t, in, store)
	stream := checkTimerScript(t, in, store)

	in.run("send orders after-the-backup")
	in.run("cluster status --wait 2m")
	await.Until(t, "the survivor has the last message", func() bool {
		return strings.Contains(in.metrics(1), `spoolraft_queue_messages{queue="orders",spool="default",state="visible"} 2`)
	})
	in.startOver(1, "", "cluster recover --accept-data-loss")
	in.holds(2)

	in.startOver(0, stream, "restore - --force")
	in.run("send orders again --dedup-key before")
	in.holds(1)
	if got := in.run("recv orders"); !strings.HasSuffix(got, "\n\n"+payload+"\n") {
		t.Errorf("the restored message differs from the one that was sent: %.300s", got)
	}
}

// startOver runs a restore or a recovery in one pod during maintenance, and resets the other pods.
func (in *installation) startOver(number int, stdin, line string) {
	in.replacePods("maintenance=true")
	in.exec(number, stdin, line)
	for other := range in.pods {
		if other != number {
			in.exec(other, "", "cluster reset")
		}
	}
	in.replacePods()
	in.awaitProbes()
}

func (in *installation) metrics(number int) string {
	_, body, err := in.get(in.pods[number].url("https", "http", "/metrics"))
	must(in.t, err)
	return body
}

// holds checks that all three nodes are voters, and that the queue has the given number of messages.
func (in *installation) holds(messages int) {
	in.t.Helper()
	if status := in.run("cluster status --wait 2m"); !strings.Contains(status, "3 of 3 voters") {
		in.t.Error(status)
	}
	if stats := in.run("stats orders --json"); !strings.Contains(strings.Join(strings.Fields(stats), ""), fmt.Sprintf(`"total":%d,`, messages)) {
		in.t.Errorf("want %d messages: %s", messages, stats)
	}
}

// checkRenewal checks that a running pod presents the certificates of its updated secrets, with one key for
// clients and another for peers.
func checkRenewal(t *testing.T, in *installation) {
	in.run("cluster prepare prod --renew --host renewed")
	in.loadSecrets()
	for _, p := range in.pods {
		p.updateVolumes(false)
	}
	for _, p := range in.pods {
		await.UntilState(t, p.name+" presents the new certificate", func() (bool, error) {
			res, _, err := in.get(p.url("https", "http", "/healthz"))
			if err != nil {
				return false, err
			}
			api, peer := res.TLS.PeerCertificates[0], p.peerCertificate()
			if slices.Equal(api.RawSubjectPublicKeyInfo, peer.RawSubjectPublicKeyInfo) {
				t.Fatal("clients and peers get the same key")
			}
			return slices.Contains(api.DNSNames, "renewed") && slices.Contains(peer.DNSNames, "renewed"), nil
		})
	}
}

// peerCertificate returns the certificate that the pod presents to other nodes.
func (p pod) peerCertificate() *x509.Certificate {
	conn, err := tls.Dial("tcp", p.ip+":7000", &tls.Config{InsecureSkipVerify: true})
	must(p.t, err)
	defer conn.Close()
	return conn.ConnectionState().PeerCertificates[0]
}

const unconfirmed = "\nspoolraft_backup_confirmed_timestamp_seconds 0\n"

// checkCronJob runs the containers of the chart's backup job. The job's requests go to the first pod.
func checkCronJob(t *testing.T, in *installation, store s3) {
	maps.Copy(in.secrets["spoolraft-backup"], store.remote)
	job := in.pod("job", 8, decode(t, render(t, "backup.to=s3:backups/job", "clientTLSSecret=spoolraft-api")).backup.Spec.JobTemplate.Spec.Template)
	for _, c := range slices.Concat(job.spec.InitContainers, job.spec.Containers) {
		program := binary(t)
		if strings.Contains(c.Image, "rclone") {
			program = testtool.Need(t, testtool.Rclone)
		}
		output(t, job.command(program, c))
	}
	output(t, withInput(output(t, store.rclone("cat", "s3:backups/job")), in.spoolraft("backup", "verify", "-")))
	if strings.Contains(in.metrics(0), unconfirmed) {
		t.Error("the job did not confirm its backup")
	}
}

// checkTimerScript runs the script of the systemd timer against the last pod, and returns the
// backup that it has uploaded.
func checkTimerScript(t *testing.T, in *installation, store s3) string {
	path, err := filepath.Abs(root + "/deploy/spoolraft-backup")
	must(t, err)
	script := func(env ...string) *exec.Cmd {
		cmd := exec.Command(path)
		cmd.Dir = filepath.Join(in.dir, "prod/nodes/spoolraft-2")
		cmd.Env = slices.Concat(store.env(), []string{
			"PATH=" + binaryDir + ":" + testtool.Dir(t, testtool.Rclone) + ":" + os.Getenv("PATH"), "BACKUP_TO=s3:backups/timer",
			"SPOOLER_API=" + in.pods[2].url("https", "http", ""), "SPOOLER_KEY=" + in.secret("spoolraft-backup", "SPOOLER_KEY"),
		}, env)
		return cmd
	}
	for _, fault := range []string{"SPOOLER_KEY=wrong", "RCLONE_CONFIG_S3_SECRET_ACCESS_KEY=wrong"} {
		if out, err := script(fault).CombinedOutput(); err == nil {
			t.Errorf("the script succeeds with %s:\n%s", fault, out)
		}
	}
	if left := output(t, store.rclone("lsf", "--files-only", "--recursive", "--include", "/timer/**", "s3:backups")); left != "" || !strings.Contains(in.metrics(2), unconfirmed) {
		t.Errorf("a failed backup was confirmed, or has left %q", left)
	}
	name := strings.TrimSpace(output(t, script()))
	if strings.Contains(in.metrics(2), unconfirmed) {
		t.Error("the script did not confirm its backup")
	}
	return output(t, store.rclone("cat", name))
}
