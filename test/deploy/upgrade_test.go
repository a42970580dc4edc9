//go:build apiserver

package deploy

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/releases"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

// helm returns the command that installs or upgrades the release named shop.
func (c controlPlane) helm(t *testing.T, namespace, dir, values string, flags ...string) *exec.Cmd {
	return c.command(t, testtool.Helm, append([]string{"upgrade", "--install", "shop", dir, "-n", namespace, "--set", values}, flags...)...)
}

// checkUpgradeInPlace checks that a release keeps its StatefulSet and its volumes, also as a dependency.
func (c controlPlane) checkUpgradeInPlace(t *testing.T) {
	dir := t.TempDir()
	archive := output(t, exec.Command("git", "-C", root, "archive", releases.Latest().Commit, "deploy"))
	output(t, withInput(archive, exec.Command("tar", "-xC", dir)))
	released := filepath.Join(dir, "deploy/helm")
	for namespace, tt := range map[string]struct{ from, to, image string }{
		"alone":      {released, chart, "image=spoolraft:1"},
		"dependency": {parentOf(t, released), parentOf(t, chart), "spoolraft.image=spoolraft:1"},
	} {
		c.restrict(t, namespace)
		output(t, c.helm(t, namespace, tt.from, tt.image))
		c.awaitPods(t, namespace, "serve serve serve")
		c.makeOnePodReady(t, namespace)
		identities := "get statefulsets,pvc -o jsonpath={.items[*].metadata.uid} -n " + namespace
		before := c.kubectl(t, "", identities)
		for _, flag := range []string{"--reuse-values", "--reset-values"} {
			output(t, c.helm(t, namespace, tt.to, tt.image, flag))
			c.hasMode(t, namespace, "manual")
			c.kubectl(t, "", "delete pods --all --wait=false -n "+namespace)
			c.awaitPods(t, namespace, "serve serve serve")
			if after := c.kubectl(t, "", identities); after != before {
				t.Errorf("%s, %s: the StatefulSet and its claims were %s, and are %s", namespace, flag, before, after)
			}
		}
	}
}

// makeOnePodReady stands in for a kubelet. A ready pod tells the chart that a cluster has formed.
func (c controlPlane) makeOnePodReady(t *testing.T, namespace string) {
	c.kubectl(t, "", `patch pod shop-1 --subresource status -p {"status":{"phase":"Running","conditions":[{"type":"Ready","status":"True"}]}} -n `+namespace)
	c.kubectl(t, "", "wait statefulset/shop --for jsonpath={.status.readyReplicas}=1 --timeout 2m -n "+namespace)
}

func (c controlPlane) hasMode(t *testing.T, namespace, want string) {
	t.Helper()
	if got := c.kubectl(t, "", "get configmap shop-size -o jsonpath={.data.bootstrap} -n "+namespace); got != want {
		t.Errorf("in %s, the bootstrap mode is %q, want %s", namespace, got, want)
	}
}

// checkDefaultBootstrap checks that the mode is manual exactly while Helm knows of a cluster.
func (c controlPlane) checkDefaultBootstrap(t *testing.T) {
	const namespace = "bootstrap"
	c.restrict(t, namespace)
	kubectl := func(line string) { c.kubectl(t, "", line+" -n "+namespace) }
	uninstall := func() { output(t, c.command(t, testtool.Helm, "uninstall", "shop", "-n", namespace)) }
	applyGives := func(mode string) {
		t.Helper()
		output(t, c.helm(t, namespace, chart, "image=spoolraft:1"))
		c.hasMode(t, namespace, mode)
	}
	applyGives("auto")
	c.awaitPods(t, namespace, "serve serve serve")
	applyGives("auto") // This upgrade may repair an installation that never started.

	c.makeOnePodReady(t, namespace)
	applyGives("manual")
	uninstall()
	kubectl("delete pods --all")
	applyGives("manual")
	applyGives("manual") // No pod is ready, as after the loss of all data.

	uninstall()
	kubectl("delete pods,pvc --all --wait=false")
	kubectl(`patch pvc data-shop-0 -p {"metadata":{"finalizers":null}}`) // Its controller does not run here.
	applyGives("auto")
}

// checkRefusals tries upgrades of five pods, of which it marks some as ready.
func (c controlPlane) checkRefusals(t *testing.T) {
	const namespace, installed = "quorum", "image=spoolraft:1,replicas=5,partition=2,"
	c.restrict(t, namespace)
	output(t, c.helm(t, namespace, chart, installed))
	c.awaitPods(t, namespace, "serve serve serve serve serve")
	try := func(change, refusal string) {
		t.Helper()
		out, err := c.helm(t, namespace, chart, installed+change, "--dry-run=server").CombinedOutput()
		if (err == nil) != (refusal == "") || !strings.Contains(string(out), refusal) {
			t.Errorf("%s: got %v, want the refusal %q\n%.600s", change, err, refusal, out)
		}
	}
	mark := func(ready string, pods ...int) {
		for _, pod := range pods {
			c.kubectl(t, "", fmt.Sprintf(`patch pod shop-%d -n %s --subresource status -p {"status":{"conditions":[{"type":"Ready","status":%q}]}}`, pod, namespace, ready))
		}
	}
	const restart = "image=spoolraft:2"
	try(restart, "") // There is no quorum to break.
	mark("True", 1, 2, 3, 4)
	try(restart, "")
	try("replicas=4", "cluster remove shop-4")
	try("replicas=6", "secret shop-5")

	mark("False", 2)
	try(restart, "not ready: shop-0, shop-2")
	try("partition=0", "not ready: shop-0, shop-2")
	try(restart+",skipChecks=true", "")
	try("backup.to=s3:backups", "") // No pod restarts.

	mark("True", 2)
	mark("False", 4)
	try(restart, "") // The update starts with the unready pod.
	try("replicas=4", "")
	try("replicas=4,"+restart, "not ready: shop-0")

	output(t, c.helm(t, namespace, chart, installed+"partition=0,maintenance=true"))
	try("maintenance=false", "set partition to 0")
}
