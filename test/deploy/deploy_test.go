package deploy

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/yaml"

	"github.com/spoolraft/spoolraft/internal/testtool"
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
	help := exec.Command("go", "run", "./cmd/spoolraft", "serve", "--help")
	help.Dir = root
	out, err := help.Output()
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
	var set appsv1.StatefulSet
	var policy networkingv1.NetworkPolicy
	services := map[string]corev1.Service{}
	for _, document := range strings.Split(read(t, "kubernetes.yaml"), "\n---\n") {
		var kind metav1.TypeMeta
		if err := yaml.Unmarshal([]byte(document), &kind); err != nil {
			t.Fatal(err)
		}
		var service corev1.Service
		into, known := map[string]any{
			"v1/Service": &service, "apps/v1/StatefulSet": &set, "policy/v1/PodDisruptionBudget": &policyv1.PodDisruptionBudget{},
			"networking.k8s.io/v1/NetworkPolicy": &policy,
		}[kind.APIVersion+"/"+kind.Kind]
		if !known {
			t.Fatalf("%s/%s is checked by nobody", kind.APIVersion, kind.Kind)
		}
		if err := yaml.UnmarshalStrict([]byte(document), into); err != nil {
			t.Errorf("%s: %v", kind.Kind, err)
		}
		services[service.Name] = service
	}
	if nodes := services[set.Spec.ServiceName]; nodes.Spec.ClusterIP != corev1.ClusterIPNone || !nodes.Spec.PublishNotReadyAddresses {
		t.Errorf("the service %q does not give the addresses of pods that are not ready", set.Spec.ServiceName)
	}
	known := settings(t)
	values := map[string]string{}
	for _, env := range set.Spec.Template.Spec.Containers[0].Env {
		name, ours := strings.CutPrefix(env.Name, "SPOOLRAFT_")
		if flag := strings.ToLower(strings.ReplaceAll(name, "_", "-")); ours && !known[flag] {
			t.Errorf("%s: serve has no --%s", env.Name, flag)
		}
		values[env.Name] = env.Value
	}
	var join []string
	for i := range *set.Spec.Replicas {
		join = append(join, fmt.Sprintf("%s-%d.%s:7946", set.Name, i, set.Spec.ServiceName))
	}
	if want := strings.Join(join, ","); values["SPOOLRAFT_JOIN"] != want || values["SPOOLRAFT_EXPECT"] != fmt.Sprint(len(join)) {
		t.Errorf("%s of %s nodes are to be joined, the pods are %s", values["SPOOLRAFT_JOIN"], values["SPOOLRAFT_EXPECT"], want)
	}
	ownCertificates(t, &set, values["SPOOLRAFT_PEER_TLS"])

	policed := map[intstr.IntOrString]bool{}
	for _, rule := range policy.Spec.Ingress {
		for _, port := range rule.Ports {
			policed[*port.Port] = len(rule.From) > 0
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
		if port.Name != "http" && !reached[intstr.FromString(port.Name)] {
			t.Errorf("port %s: the network policy lets no node call another's", port.Name)
		}
		if nodesOnly, named := policed[intstr.FromString(port.Name)]; !named || nodesOnly != (port.Name != "http") {
			t.Errorf("port %s: the network policy names it %v, for nodes alone %v", port.Name, named, nodesOnly)
		}
	}
}

// ownCertificates checks that each pod mounts its own certificate at the path, and no other
// pod's certificate.
func ownCertificates(t *testing.T, set *appsv1.StatefulSet, path string) {
	t.Helper()
	pod := set.Spec.Template.Spec
	mount := pod.Containers[0].VolumeMounts[slices.IndexFunc(pod.Containers[0].VolumeMounts, func(m corev1.VolumeMount) bool { return m.MountPath == path })]
	if mount.SubPathExpr != "$(SPOOLRAFT_NODE_ID)" {
		t.Errorf("every pod has %q of the certificates", mount.SubPathExpr)
	}
	files := map[string]bool{}
	for _, source := range pod.Volumes[slices.IndexFunc(pod.Volumes, func(v corev1.Volume) bool { return v.Name == mount.Name })].Projected.Sources {
		for _, item := range source.Secret.Items {
			files[source.Secret.Name+"/"+item.Key] = item.Path == source.Secret.Name+"/"+item.Key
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

// This test validates the config.yaml that docs/operations/systemd.md shows.
func TestDocumentedConfig(t *testing.T) {
	_, shown, found := strings.Cut(read(t, "../docs/operations/systemd.md"), "```yaml\n")
	text, _, _ := strings.Cut(shown, "```")
	var config map[string]any
	if err := yaml.Unmarshal([]byte(text), &config); err != nil || !found {
		t.Fatalf("the page shows no settings: %v", err)
	}
	known := settings(t)
	for name := range config {
		if !known[name] {
			t.Errorf("serve has no setting %q", name)
		}
	}
}

func TestSystemd(t *testing.T) {
	const binary = "/usr/local/bin/spoolraft"
	unit := read(t, "spoolraft.service")
	start := regexp.MustCompile(`(?m)^ExecStart=` + binary + ` serve (.*)$`).FindStringSubmatch(unit)
	if start == nil {
		t.Fatal("the unit starts no node")
	}
	known := settings(t)
	for _, flag := range regexp.MustCompile(`--([a-z-]+)`).FindAllStringSubmatch(start[1], -1) {
		if !known[flag[1]] {
			t.Errorf("serve has no %s", flag[0])
		}
	}
	// systemd-analyze requires the unit's binary to exist.
	path := filepath.Join(t.TempDir(), "spoolraft.service")
	if err := os.WriteFile(path, []byte(strings.ReplaceAll(unit, binary, "/bin/true")), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := testtool.Command(t, testtool.SystemdAnalyze, "verify", path).CombinedOutput(); err != nil || len(out) > 0 {
		t.Errorf("%v\n%s", err, out)
	}
}
