//go:build apiserver

package deploy

import (
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/test/support/releases"
)

// TestRealPods takes one installation through the manual's runbooks, under keyed sends.
func TestRealPods(t *testing.T) {
	o := newOperator(t)
	o.sh(`git -C $REPO archive ` + releases.Latest().Commit + ` deploy | tar -x
		helm install spoolraft deploy/helm -f values.yaml --set image=$OLD_IMAGE`)
	o.bootstrap()
	o.startSending()
	o.sh(`helm upgrade spoolraft $REPO/deploy/helm -f values.yaml; kubectl rollout status statefulset spoolraft`)
	o.checkOrders("the upgrade")
	o.changeCA()
	o.checkOrders("the change of the CA")
	o.pausingSends(func() { o.sh("cli backup - > cluster.backup\n" + o.runbook("recovery.md", "On Kubernetes")) })
	o.checkOrders("the restore")
	if *network == "" {
		t.Skip("the remaining steps need -network")
	}
	o.replaceDeadMachine()
	o.checkOrders("the replacement")
	o.rebuildWithoutTwoMachines()
	o.checkOrders("the return of the old machines")
}

// changeCA makes no pause, and also tries the last step before the restart.
func (o *operator) changeCA() {
	steps := strings.SplitAfter(o.runbook("kubernetes.md", "Change the CA"), "\n")
	o.sh(steps[0] + steps[1])
	o.refuses("cp -a prod early; "+strings.ReplaceAll(steps[3], "prod", "early"), "may still use a key")
	o.sh(steps[2] + steps[3])
}

// cut disconnects a pod's machine, and returns its name.
func (o *operator) cut(pod string) string {
	machine := o.field(pod, ".spec.nodeName")
	o.sh(*network + " cut " + machine)
	return machine
}

func (o *operator) release(machine, pod string) {
	o.sh("MACHINE=" + machine + "\n" + o.runbook("recovery.md", "Release the pod of a dead machine"))
	o.until("kubectl get pod " + pod)
}

func (o *operator) replace(pod string) {
	o.sh(strings.ReplaceAll(o.runbook("recovery.md", "Replace a node"), "spoolraft-1", pod))
}

func (o *operator) connect(machine string) {
	o.sh(*network + " connect " + machine + "; kubectl taint node " + machine + " node.kubernetes.io/out-of-service-")
}

// replaceDeadMachine also deletes a pod that the quorum needs meanwhile. The dead machine returns as the new one.
func (o *operator) replaceDeadMachine() {
	machine, needed := o.cut("spoolraft-1"), o.field("spoolraft-2", ".metadata.uid")
	o.until(`cli cluster status --timeout 3s | grep '2 of 3 voters'`)
	o.sh(`kubectl delete pod spoolraft-2 --wait=false`)
	held := time.After(time.Minute) // This outlasts a DNS cache and the checks after it.
	o.release(machine, "spoolraft-1")
	<-held
	if o.field("spoolraft-2", ".metadata.uid") != needed {
		o.Fatal("the pod that the quorum needs was not held")
	}
	o.sh(strings.ReplaceAll(o.runbook("kubernetes.md", "Operate"), "spoolraft-1", "spoolraft-2"))
	o.until(`! kubectl get pods -o jsonpath={..uid} | grep ` + needed)
	o.until(`kubectl wait --for condition=Ready pod/spoolraft-2 --timeout 0`)
	o.replace("spoolraft-1")
	o.connect(machine)
	o.until(`kubectl wait --for condition=Ready pod/spoolraft-1 --timeout 0`) // Until then, the old pod may be the third voter.
}

func (o *operator) rebuildWithoutTwoMachines() {
	const away = 3 * time.Minute // After a short outage, the kubelet kills its old pods without asking the hold.
	o.sh(`echo 'affinity: {podAntiAffinity: {}}' >> values.yaml # The new pods must share the machine that is left.
		helm upgrade spoolraft $REPO/deploy/helm -f values.yaml; kubectl rollout status statefulset spoolraft`)
	pods, machines, serves := []string{"spoolraft-1", "spoolraft-2"}, map[string]string{}, "false"
	o.pausingSends(func() { // A rebuild loses what has not reached the survivor.
		o.until(`cli cluster transfer spoolraft-0`)
		for _, pod := range pods {
			serves += " || ! kubectl exec client -- /spoolraft healthcheck --https " + o.field(pod, ".status.podIP") + ":8443 2>&1 | grep 'does not respond'"
			machines[pod] = o.cut(pod)
		}
	})
	returns := time.After(away)
	rebuild := strings.NewReplacer("spoolraft backup verify cluster.backup", "",
		"restore - --force < cluster.backup", "cluster recover --accept-data-loss").Replace(o.runbook("recovery.md", "On Kubernetes"))
	o.until(`kubectl get nodes | grep NotReady`)
	o.refuses(rebuild, "Nothing was done")
	for _, pod := range pods {
		o.release(machines[pod], pod)
		o.replace(pod)
	}
	o.sh(rebuild)
	o.checkOrders("the rebuild")
	<-returns
	began := time.Now()
	for _, machine := range machines {
		o.connect(machine)
	}
	o.until("! { " + serves + "; }")
	took := time.Since(began)
	if o.Logf("the old pods stopped %.0f seconds after their machines had returned", took.Seconds()); took > time.Minute {
		o.Error("the manual promises at most a minute")
	}
}

func TestRealPodsOfACorrectedInstallation(t *testing.T) {
	o := newOperator(t)
	if notes := o.sh(`helm install spoolraft $REPO/deploy/helm -f values.yaml --set-string resources.requests.cpu=5000`); !strings.Contains(notes, "backups are off") {
		t.Errorf("the notes are:\n%s", notes)
	}
	o.until(`kubectl get pod spoolraft-0 spoolraft-1 spoolraft-2`)
	o.sh(o.sh(`helm upgrade spoolraft $REPO/deploy/helm -f values.yaml | grep 'kubectl delete'`))
	o.bootstrap()
}
