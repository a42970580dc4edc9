package deploy

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/spoolraft/spoolraft/internal/testtool"
)

const chart = root + "/deploy/helm"

// variants lists the configurations to test. Each value of the chart is set in at least one of
// them.
var variants = map[string][]string{
	"default":     nil,
	"five nodes":  {"replicas=5", "partition=1", "storage.size=1Ti", "storage.className=fast", "stopSeconds=300", "quotas.dataBytes=900000000000"},
	"plain":       {"clientTLS=false", "sqs=false", "backup.to=s3:backups", "monitoring.scrape=true"},
	"issuer":      {"issuer.name=nodes", "issuer.kind=ClusterIssuer"},
	"maintenance": {"maintenance=true", "dataDirectory=/data/2", "backup.to=s3:backups"},
	"monitored":   {"monitoring.scrape=true", "monitoring.alerts=true", "monitoring.labels.release=prometheus"},
	"customized": {
		"env[0].name=SPOOLRAFT_LOG_LEVEL", "env[0].value=warn", "imagePullSecrets[0].name=registry", "nodeSelector.disk=ssd", "resources.limits.cpu=4",
		"tolerations[0].operator=Exists", "networkPolicy.clients[0].namespaceSelector.matchLabels.team=shop",
		"networkPolicy.egress[0].to[0].ipBlock.cidr=10.0.0.0/8", "networkPolicy.egress[0].ports[0].port=9092",
		"backup.to=s3:backups", "backup.schedule=@daily", "backup.serviceAccountName=uploader", "backup.scratchSize=1Ti", "backup.image=rclone:1",
	},
}

// setFlags returns the Helm flags that set a test image and the given chart values.
func setFlags(values ...string) []string {
	return []string{"--set", strings.Join(append([]string{"image=registry.example.com/spoolraft:2"}, values...), ",")}
}

func template(t *testing.T, values ...string) *exec.Cmd {
	return testtool.Command(t, testtool.Helm, slices.Concat([]string{"template", "spoolraft", chart, "--kube-version", "1.30.0"}, setFlags(values...))...)
}

func render(t *testing.T, values ...string) string {
	t.Helper()
	return output(t, template(t, values...))
}

// manifest holds the resources of one installation.
type manifest struct {
	set      appsv1.StatefulSet
	policy   networkingv1.NetworkPolicy
	backup   batchv1.CronJob
	services map[string]corev1.Service
	rules    map[string]any
}

// decode parses the resources, and rejects unknown fields in those that Kubernetes defines.
func decode(t *testing.T, text string) manifest {
	t.Helper()
	m := manifest{services: map[string]corev1.Service{}}
	for document := range strings.SplitSeq(text, "\n---\n") {
		var kind metav1.TypeMeta
		must(t, yaml.Unmarshal([]byte(document), &kind))
		if kind.Kind == "" {
			continue // The document has only comments.
		}
		var service corev1.Service
		into, known := map[string]any{
			"v1/Service": &service, "apps/v1/StatefulSet": &m.set, "policy/v1/PodDisruptionBudget": &policyv1.PodDisruptionBudget{},
			"networking.k8s.io/v1/NetworkPolicy": &m.policy, "batch/v1/CronJob": &m.backup,
			"monitoring.coreos.com/v1/PodMonitor": new(map[string]any), "monitoring.coreos.com/v1/PrometheusRule": &m.rules,
		}[kind.APIVersion+"/"+kind.Kind]
		if !known {
			t.Fatalf("%s/%s is checked by nobody", kind.APIVersion, kind.Kind)
		}
		if err := yaml.UnmarshalStrict([]byte(document), into); err != nil {
			t.Errorf("%s: %v", kind.Kind, err)
		}
		m.services[service.Name] = service
	}
	return m
}

func TestTheManifestIsGeneratedFromTheChart(t *testing.T) {
	script := exec.Command(root + "/tools/render-manifest.sh")
	script.Env = append(testtool.Unhidden(), "HELM="+testtool.Need(t, testtool.Helm))
	if output(t, script) != read(t, "kubernetes.yaml") {
		t.Error("deploy/kubernetes.yaml differs from the chart: run make manifest")
	}
}

func TestTheChartHasEveryAlert(t *testing.T) {
	var rules map[string]any
	must(t, yaml.Unmarshal([]byte(read(t, "monitoring/alerts.yml")), &rules))
	want, _ := yaml.Marshal(rules)
	if got, _ := yaml.Marshal(decode(t, render(t, variants["monitored"]...)).rules["spec"]); string(got) != string(want) {
		t.Errorf("the chart has the rules\n%s", got)
	}
}

func TestTheChartRejectsMistakes(t *testing.T) {
	for value, want := range map[string]string{
		"image=": "fixed tag", "image=spoolraft": "fixed tag", "image=spoolraft:latest": "fixed tag", "image=registry:5000/spoolraft": "fixed tag",
		"replicas=2": "replicas", "replica=5": "replica", "dataDirectory=/restored": "dataDirectory", "backup.too=s3:backups": "too",
		"quotas.messages=null": "messages",
	} {
		if out, err := template(t, value).CombinedOutput(); err == nil || !strings.Contains(string(out), want) {
			t.Errorf("%s: %v\n%s", value, err, out)
		}
	}
}
