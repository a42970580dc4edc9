//go:build apiserver

package deploy

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/internal/sleep"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

var (
	kubeContext = flag.String("context", "", "the kubectl context of a disposable cluster with three machines")
	newImage    = flag.String("image", "example.test/spoolraft:new", "that cluster's image of this source")
	oldImage    = flag.String("old-image", "example.test/spoolraft:old", "its image of the latest release")
	network     = flag.String("network", "", `a command that takes "cut MACHINE" and "connect MACHINE"; without it, no machine fails`)
)

// stepLimit is how long one command or wait may take.
const stepLimit = 8 * time.Minute

// operator has a shell in a new namespace of a real cluster, with the secrets of three pods.
type operator struct {
	*testing.T
	dir string
	env []string

	sending sync.Mutex // held during a send
	sent    int        // the orders from 1 to this one are acknowledged
}

func newOperator(t *testing.T) *operator {
	if *kubeContext == "" {
		t.Skip("make test-pods runs this")
	}
	repo, err := filepath.Abs(root)
	must(t, err)
	o := &operator{T: t, dir: t.TempDir()}
	config := output(t, testtool.Command(t, testtool.Kubectl, "config", "view", "--flatten", "--minify", "--context", *kubeContext))
	must(t, os.WriteFile(filepath.Join(o.dir, "config"), []byte(config), 0o600))
	o.env = append(os.Environ(), "KUBECONFIG="+filepath.Join(o.dir, "config"), "HOME="+o.dir, "REPO="+repo, "IMAGE="+*newImage, "OLD_IMAGE="+*oldImage,
		fmt.Sprint("NAMESPACE=spoolraft-test-", time.Now().UnixNano()),
		"PATH="+filepath.Dir(binary(t))+":"+testtool.Dir(t, testtool.Kubectl, testtool.Helm)+":"+os.Getenv("PATH"))
	o.sh(`kubectl create namespace $NAMESPACE; kubectl config set-context --current --namespace $NAMESPACE`)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(o.try(`kubectl get pods -o wide; kubectl get events | tail -n 20; kubectl logs -l app.kubernetes.io/name=spoolraft --prefix`))
		}
		o.sh(`kubectl delete namespace $NAMESPACE --wait=false`)
	})
	o.sh(`spoolraft cluster prepare prod spoolraft-0 spoolraft-1 spoolraft-2 --host spoolraft
		$REPO/deploy/kubernetes-secrets.sh prod
		printf '%s\n' "image: $IMAGE" 'bootstrap: manual' 'clientTLSSecret: spoolraft-api' 'queues: {orders: {dedupWindowSeconds: 7200}}' \
			'resources: {requests: {cpu: 200m, memory: 100Mi}}' > values.yaml`)
	return o
}

// try runs a script. Its function cli runs the command line in the pod "client", and trusts the latest CAs.
func (o *operator) try(script string) (string, error) {
	const cli = `cli() { kubectl exec -i client -- /spoolraft "$@" --api https://spoolraft:8443 --key "$(cat prod/admin.key)" < prod/ca.crt; }; `
	ctx, cancel := context.WithTimeout(context.Background(), stepLimit)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-e", "-c", cli+script)
	cmd.Dir, cmd.Env, cmd.WaitDelay = o.dir, o.env, time.Second
	out, err := cmd.CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

func (o *operator) sh(script string) string {
	o.Helper()
	out, err := o.try(script)
	if err != nil {
		o.Fatalf("%s: %v\n%s", script, err, out)
	}
	return out
}

// until repeats a command until it succeeds.
func (o *operator) until(command string) {
	o.Helper()
	o.sh(`until ` + command + `; do sleep 2; done > waited 2>&1`)
}

// refuses checks that a script fails with a reason.
func (o *operator) refuses(script, reason string) {
	o.Helper()
	if out, err := o.try(script); err == nil || !strings.Contains(out, reason) {
		o.Fatalf("%s: got %v, want a refusal with %q\n%s", script, err, reason, out)
	}
}

// runbook returns the first shell block below a heading of the operators' manual.
func (o *operator) runbook(page, heading string) string {
	block := regexp.MustCompile("(?s)# " + heading + "\n.*?```sh\n(.*?)```").FindStringSubmatch(read(o.T, "../docs/operations/"+page))
	if block == nil {
		o.Fatalf("%s has no block below %q", page, heading)
	}
	return block[1]
}

func (o *operator) field(pod, path string) string {
	return o.sh("kubectl get pod " + pod + " -o jsonpath={" + path + "}")
}

func (o *operator) bootstrap() {
	o.until(`kubectl exec spoolraft-0 -- /spoolraft cluster bootstrap`)
	o.sh(`kubectl rollout status statefulset spoolraft`)
}

// startSending sends keyed orders from the machine of the first pod, and repeats each until it is acknowledged.
func (o *operator) startSending() {
	o.sh(`kubectl run client --image $IMAGE --env SSL_CERT_FILE=/dev/stdin --overrides '{"spec": {"nodeName": "` + o.field("spoolraft-0", ".spec.nodeName") + `",
		"securityContext": {"runAsUser": 0}}}' -- idle # Only root may open its standard input by name.
		kubectl wait --for condition=Ready pod/client --timeout 5m`)
	var sender sync.WaitGroup
	o.Cleanup(sender.Wait)
	sender.Go(func() {
		for sleep.For(o.Context(), pollPause) {
			o.sending.Lock()
			if _, err := o.try(o.nextSend()); err == nil {
				o.sent++
			}
			o.sending.Unlock()
		}
	})
}

func (o *operator) nextSend() string {
	return fmt.Sprintf("cli send orders order-%d --dedup-key order-%[1]d --timeout 3s --retry-for 5s", o.sent+1)
}

// pausingSends runs a step while no send is in flight or has an unknown outcome.
func (o *operator) pausingSends(step func()) {
	o.sending.Lock()
	defer o.sending.Unlock()
	o.until(o.nextSend())
	o.sent++
	step()
}

// checkOrders waits for three healthy voters, and checks that the queue has each order once.
func (o *operator) checkOrders(after string) {
	o.until(`cli cluster status --timeout 3s | grep 'is well.*3 of 3 voters'`)
	o.pausingSends(func() {
		o.until(`cli peek orders --all --json > stored`)
		o.sh(fmt.Sprintf(`grep -o 'order-[0-9]*' stored | diff - <(seq -f order-%%g %d)`, o.sent))
		o.Logf("%s: after %s, each of %d orders is stored once", time.Now().Format(time.TimeOnly), after, o.sent)
	})
}
