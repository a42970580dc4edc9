//go:build apiserver

package deploy

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/releases"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

// controlPlane is etcd, an API server and the controllers that create pods. It has no nodes, so
// no pod runs.
type controlPlane struct{ env []string }

// pollPause keeps kubectl, which is expensive to start, from starving the servers that it polls.
const pollPause = time.Second

func startControlPlane(t *testing.T) controlPlane {
	dir := t.TempDir()
	in := func(name string) string { return filepath.Join(dir, name) }
	output(t, exec.Command(binary(t), "cert", "dev", dir, "--node", "server"))
	etcd, peer, port := "http://"+parts.FreeAddress(t), "http://"+parts.FreeAddress(t), freePort(t)
	must(t, os.WriteFile(in("tokens"), []byte("token,admin,admin,system:masters\n"), 0o600))
	must(t, os.WriteFile(in("kubeconfig"), fmt.Appendf(nil, `{"apiVersion": "v1", "kind": "Config", "current-context": "test",
		"clusters": [{"name": "test", "cluster": {"server": "https://127.0.0.1:%s", "certificate-authority": %q}}],
		"users": [{"name": "test", "user": {"token": "token"}}],
		"contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}`, port, in("ca.crt")), 0o600))
	background(t, testtool.Command(t, testtool.Etcd, "--unsafe-no-fsync", "--data-dir", in("etcd"), "--listen-client-urls", etcd, "--advertise-client-urls", etcd,
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", "default="+peer))
	background(t, testtool.Command(t, testtool.KubeAPIServer, "--etcd-servers", etcd, "--bind-address", "127.0.0.1", "--secure-port", port,
		"--advertise-address", "127.0.0.1", "--endpoint-reconciler-type", "none", "--service-cluster-ip-range", "10.96.0.0/16",
		"--tls-cert-file", in("server/tls.crt"), "--tls-private-key-file", in("server/tls.key"), "--token-auth-file", in("tokens"), "--authorization-mode", "RBAC",
		"--service-account-issuer", "test", "--service-account-key-file", in("ca.key"), "--service-account-signing-key-file", in("ca.key")))
	c := controlPlane{append(testtool.Unhidden(), "KUBECONFIG="+in("kubeconfig"), "KUBECACHEDIR="+in("cache"), "XDG_CONFIG_HOME="+dir, "XDG_CACHE_HOME="+dir)}
	await.UntilState(t, "the API server", func() (bool, string) {
		time.Sleep(pollPause)
		out, err := c.command(t, testtool.Kubectl, "get", "--raw", "/readyz").CombinedOutput() // The controllers wait only ten seconds for that.
		return err == nil, string(out)
	})
	background(t, testtool.Command(t, testtool.KubeControllerManager, "--kubeconfig", in("kubeconfig"), "--secure-port", "0", "--leader-elect=false",
		"--flex-volume-plugin-dir", dir, "--controllers", "statefulset,serviceaccount"))
	return c
}

func (c controlPlane) command(t *testing.T, tool testtool.Tool, args ...string) *exec.Cmd {
	cmd := testtool.Command(t, tool, args...)
	cmd.Env = c.env
	return cmd
}

// kubectl runs a command that must succeed without warnings.
func (c controlPlane) kubectl(t *testing.T, stdin, line string) string {
	t.Helper()
	return output(t, withInput(stdin, c.command(t, testtool.Kubectl, strings.Fields("--warnings-as-errors "+line)...)))
}

// restrict creates a namespace that admits only pods of the strictest security standard.
func (c controlPlane) restrict(t *testing.T, namespace string) {
	c.kubectl(t, "", "create namespace "+namespace)
	c.kubectl(t, "", "label namespace "+namespace+" pod-security.kubernetes.io/enforce=restricted pod-security.kubernetes.io/warn=restricted")
}

// awaitPods waits until the first arguments of the pods' containers, joined by spaces, equal want.
func (c controlPlane) awaitPods(t *testing.T, namespace, want string) {
	t.Helper()
	await.UntilState(t, "pods that run "+want, func() (bool, string) {
		time.Sleep(pollPause)
		got := c.kubectl(t, "", "get pods -n "+namespace+" -o jsonpath={.items[*].spec.containers[0].args[0]}")
		return got == want, got
	})
}

const (
	manualPage = "docs/operations/kubernetes.md"
)

// follow installs today's chart as a page says. It returns the shell that ran the page.
func (c controlPlane) follow(t *testing.T, page string) *exec.Cmd {
	repo, err := filepath.Abs(root)
	must(t, err)
	shell := exec.Command("bash")
	shell.Dir, shell.Env = t.TempDir(), append(slices.Clone(c.env), "REPO="+repo, "XDG_CONFIG_HOME="+t.TempDir(), "PATH="+binaryDir+":"+testtool.Dir(t, testtool.Kubectl)+":"+os.Getenv("PATH"))
	parts.RunPage(t, shell, page, 5, strings.NewReplacer())
	c.awaitPods(t, "default", "serve serve serve")
	return shell
}

// standIn is the template of a CustomResourceDefinition for a Prometheus Operator resource. It omits the
// resource's schema.
const standIn = `{"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": "%[2]s.monitoring.coreos.com"},
	"spec": {"group": "monitoring.coreos.com", "scope": "Namespaced", "names": {"kind": %[1]q, "plural": %[2]q}, "versions": [{"name": "v1",
	"served": true, "storage": true, "schema": {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}}}]}}`

func TestAPIServer(t *testing.T) {
	c := startControlPlane(t)
	for _, kind := range []string{"PodMonitor", "PrometheusRule"} {
		c.kubectl(t, fmt.Sprintf(standIn, kind, strings.ToLower(kind)+"s"), "create -f -")
	}
	c.kubectl(t, "", "wait --for condition=established crd --all")

	t.Run("every variant", func(t *testing.T) {
		for name, values := range variants {
			namespace := "variant-" + strings.ReplaceAll(name, " ", "-")
			c.restrict(t, namespace)
			c.kubectl(t, render(t, values...), "apply --validate=strict -f - -n "+namespace)
			set := decode(t, render(t, values...)).set.Spec
			c.awaitPods(t, namespace, strings.Join(slices.Repeat(set.Template.Spec.Containers[0].Args, int(*set.Replicas)), " "))
		}
	})

	t.Run("over the released manifest", func(t *testing.T) {
		const namespace = "released"
		c.restrict(t, namespace)
		c.kubectl(t, releases.Latest().File(t, "deploy/kubernetes.yaml"), "apply -f - -n "+namespace)
		c.kubectl(t, "", "wait --for create pod/spoolraft-2 --timeout 2m -n "+namespace)
		c.kubectl(t, read(t, "kubernetes.yaml"), "apply -f - -n "+namespace)
		c.kubectl(t, "", "delete pods --all -n "+namespace)
		c.awaitPods(t, namespace, "serve serve serve")
		if claims := c.kubectl(t, "", "get pvc -o jsonpath={.items[*].metadata.name} -n "+namespace); claims != "data-spoolraft-0 data-spoolraft-1 data-spoolraft-2" {
			t.Errorf("%s has the volume claims %s", namespace, claims)
		}
	})

	t.Run("over the released chart", c.checkUpgradeInPlace)
	t.Run("changes that endanger the quorum", c.checkRefusals)
	t.Run("the default bootstrap mode", c.checkDefaultBootstrap)

	t.Run("the manual", func(t *testing.T) {
		shell := c.follow(t, filepath.Join(root, manualPage))
		// A renewal must not undo a change to the API keys.
		c.kubectl(t, "", `patch secret spoolraft -p {"data":{"keys":"edit"}}`)
		renew := exec.Command("bash", "-ec", "spoolraft cluster prepare prod --renew; $REPO/deploy/kubernetes-secrets.sh prod default")
		renew.Dir, renew.Env = shell.Dir, shell.Env
		const certificate = `get secret spoolraft-2 -o jsonpath={.data.tls\.crt}`
		before := c.kubectl(t, "", certificate)
		output(t, renew)
		if c.kubectl(t, "", certificate) == before || c.kubectl(t, "", "get secret spoolraft -o jsonpath={.data.keys}") != "edit" {
			t.Error("the script has kept a certificate or replaced the API keys")
		}
		c.checkSecretsScript(t, shell)
		for _, step := range []struct{ value, pods string }{{"maintenance=true", "idle idle idle"}, {"maintenance=false", "serve serve serve"}} {
			output(t, c.command(t, testtool.Helm, append([]string{"upgrade", "spoolraft", chart}, setFlags(step.value)...)...))
			c.kubectl(t, "", "delete pods -l app.kubernetes.io/name=spoolraft")
			c.awaitPods(t, "default", step.pods)
		}
	})
}
