//go:build apiserver

package deploy

import (
	"os/exec"
	"strings"
	"testing"
)

// checkSecretsScript continues in the shell that has installed the chart.
func (c controlPlane) checkSecretsScript(t *testing.T, shell *exec.Cmd) {
	after := func(script string) *exec.Cmd {
		cmd := exec.Command("bash", "-ec", script+"; $REPO/deploy/kubernetes-secrets.sh prod")
		cmd.Dir, cmd.Env = shell.Dir, shell.Env
		return cmd
	}
	output(t, after("spoolraft cert dev other; kubectl delete secret spoolraft-api; kubectl create secret tls spoolraft-api --cert other/n1/tls.crt --key other/n1/tls.key"))
	if c.kubectl(t, "", `get secret spoolraft-api -o jsonpath={.data.ca\.crt}`) != "" {
		t.Error("the script has replaced an outside certificate")
	}
	for _, step := range []string{"add", "use", "finish"} {
		output(t, after("spoolraft cluster prepare prod --new-ca "+step))
	}
	const versions = "get secrets -o jsonpath={.items[*].metadata.resourceVersion}"
	before := c.kubectl(t, "", versions)
	out, err := after("spoolraft cluster prepare prod --new-ca add; spoolraft cluster prepare prod --new-ca use").CombinedOutput()
	if err == nil || !strings.Contains(string(out), "missed a step") || c.kubectl(t, "", versions) != before {
		t.Errorf("the script has not refused a skipped step: %v\n%s", err, out)
	}
}
