package deploy

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/spoolraft/spoolraft/test/support/testtool"
)

const root = "../.."

func read(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(root, "deploy", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// settings returns the names of the serve command's flags.
func settings(t *testing.T) map[string]bool {
	t.Helper()
	out, err := exec.Command(binary(t), "serve", "--help").Output()
	if err != nil {
		t.Fatal(err)
	}
	flags := map[string]bool{}
	for _, match := range regexp.MustCompile(`(?m)^ +(?:-h, )?--([a-z-]+) `).FindAllStringSubmatch(string(out), -1) {
		flags[match[1]] = true
	}
	return flags
}

func TestKubernetes(t *testing.T) {
	known := settings(t)
	t.Run("plain manifest", func(t *testing.T) { checkManifest(t, decode(t, read(t, "kubernetes.yaml")), known) })
	for name, values := range variants {
		t.Run(name, func(t *testing.T) { checkManifest(t, decode(t, render(t, values...)), known) })
	}
}

func checkManifest(t *testing.T, m manifest, known map[string]bool) {
	set, policy, services := m.set, m.policy, m.services
	if nodes := services[set.Spec.ServiceName]; nodes.Spec.ClusterIP != corev1.ClusterIPNone || !nodes.Spec.PublishNotReadyAddresses {
		t.Errorf("the service %q does not give the addresses of pods that are not ready", set.Spec.ServiceName)
	}
	values := map[string]string{}
	for _, env := range set.Spec.Template.Spec.Containers[0].Env {
		name, ours := strings.CutPrefix(env.Name, "SPOOLRAFT_")
		if flag := strings.ToLower(strings.ReplaceAll(name, "_", "-")); ours && !known[flag] {
			t.Errorf("%s: serve has no --%s", env.Name, flag)
		}
		values[env.Name] = env.Value
	}
	if values["SPOOLRAFT_JOIN"] != set.Spec.ServiceName+":7946" || m.size.Data["nodes"] != fmt.Sprint(*set.Spec.Replicas) {
		t.Errorf("%d pods expect %v and have the settings %v", *set.Spec.Replicas, m.size.Data, values)
	}
	if c := set.Spec.Template.Spec.Containers[0]; c.Args[0] == "serve" {
		if ready := services[c.Lifecycle.PreStop.Exec.Command[2]]; ready.Spec.ClusterIP != corev1.ClusterIPNone || ready.Spec.PublishNotReadyAddresses {
			t.Errorf("%v does not name a service that lists only the ready pods", c.Lifecycle.PreStop.Exec.Command)
		}
	}
	ownCertificates(t, &set, values["SPOOLRAFT_PEER_TLS"])

	policed := map[intstr.IntOrString]bool{}
	for _, rule := range policy.Spec.Ingress {
		for _, port := range rule.Ports {
			policed[*port.Port] = len(rule.From) == 1 && maps.Equal(rule.From[0].PodSelector.MatchLabels, set.Spec.Selector.MatchLabels)
		}
	}
	reached := map[intstr.IntOrString]bool{}
	for _, rule := range policy.Spec.Egress {
		for _, port := range rule.Ports {
			if reached[*port.Port] = len(rule.To) > 0; !reached[*port.Port] && port.Port.IntValue() != 53 {
				t.Errorf("the network policy lets nodes call port %s of everybody", port.Port)
			}
		}
	}
	for _, port := range set.Spec.Template.Spec.Containers[0].Ports {
		forClients := port.Name == "http" || port.Name == "sqs"
		if !forClients && !reached[intstr.FromString(port.Name)] {
			t.Errorf("port %s: the network policy lets no node call another's", port.Name)
		}
		if nodesOnly, named := policed[intstr.FromString(port.Name)]; !named || nodesOnly == forClients {
			t.Errorf("port %s: the network policy names it %v, for nodes alone %v", port.Name, named, nodesOnly)
		}
	}
}

// ownCertificates checks that each pod mounts its own certificate at the path, and no other
// pod's certificate.
func ownCertificates(t *testing.T, set *appsv1.StatefulSet, path string) {
	t.Helper()
	pod := set.Spec.Template.Spec
	mount := pod.Containers[0].VolumeMounts[slices.IndexFunc(pod.Containers[0].VolumeMounts, func(m corev1.VolumeMount) bool { return strings.HasPrefix(m.MountPath, path) })]
	if slices.ContainsFunc(pod.Volumes, func(v corev1.Volume) bool { return v.Name == mount.Name && v.CSI != nil }) {
		return // The driver issues a certificate for each pod.
	}
	for _, v := range pod.Volumes {
		if v.Name != mount.Name && v.Projected != nil && strings.Contains(v.Projected.String(), "tls.key") {
			t.Errorf("every pod has the private keys in the volume %s", v.Name)
		}
	}
	if mount.SubPathExpr != "$(SPOOLRAFT_NODE_ID)/tls.key" {
		t.Errorf("every pod has %q of the certificates", mount.SubPathExpr)
	}
	files := map[string]bool{}
	for _, v := range pod.Volumes {
		if v.Projected == nil {
			continue
		}
		for _, source := range v.Projected.Sources {
			for _, item := range source.Secret.Items {
				files[source.Secret.Name+"/"+item.Key] = item.Path == source.Secret.Name+"/"+item.Key
			}
		}
	}
	for i := range *set.Spec.Replicas {
		for _, name := range []string{"tls.crt", "tls.key", "ca.crt"} {
			if file := fmt.Sprintf("%s-%d/%s", set.Name, i, name); !files[file] {
				t.Errorf("%s is nowhere, or not in its place", file)
			}
		}
	}
}

func TestSystemd(t *testing.T) {
	const installed = "/usr/local/bin/spoolraft"
	unit := read(t, "spoolraft.service")
	start := regexp.MustCompile(`(?m)^ExecStart=` + installed + ` serve (.*)$`).FindStringSubmatch(unit)
	if start == nil {
		t.Fatal("the unit starts no node")
	}
	known := settings(t)
	for _, flag := range regexp.MustCompile(`--([a-z-]+)`).FindAllStringSubmatch(start[1], -1) {
		if !known[flag[1]] {
			t.Errorf("serve has no %s", flag[0])
		}
	}
	// systemd-analyze requires the units' programs to exist.
	args, dir := []string{"verify"}, t.TempDir()
	for _, name := range []string{"spoolraft.service", "spoolraft-backup.service", "spoolraft-backup.timer"} {
		path := filepath.Join(dir, name)
		must(t, os.WriteFile(path, []byte(regexp.MustCompile(installed+`\S*`).ReplaceAllString(read(t, name), "/bin/true")), 0o600))
		args = append(args, path)
	}
	if out, err := testtool.Command(t, testtool.SystemdAnalyze, args...).CombinedOutput(); err != nil || len(out) > 0 {
		t.Errorf("%v\n%s", err, out)
	}
}
