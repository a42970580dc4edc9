package deploy

import (
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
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

	"github.com/spoolraft/spoolraft/test/support/testtool"
)

const chart = root + "/deploy/helm"

// variants lists the configurations to test. Each value of the chart is set in at least one of
// them.
var variants = map[string][]string{
	"default":     nil,
	"five nodes":  {"replicas=5", "partition=1", "minReadySeconds=0", "storage.size=1Ti", "storage.className=fast", "stopSeconds=300", "quotas.dataBytes=900000000000"},
	"plain":       {"clientTLS=false", "sqs=false", "backup.to=s3:backups", "monitoring.scrape=true"},
	"issuer":      {"issuer.name=nodes", "issuer.kind=ClusterIssuer", "issuer.clusterDomain=example.test"},
	"maintenance": {"maintenance=true", "dataDirectory=/data/2", "backup.to=s3:backups"},
	"monitored":   {"monitoring.scrape=true", "monitoring.alerts=true", "monitoring.labels.release=prometheus", "monitoring.namespace=metrics"},
	"declared":    declared,
	"platform": {
		"enabled=true", "fullnameOverride=queue", "holdSeconds=60", "skipChecks=true", "podLabels.team=shop", "podAnnotations.owner=shop",
		"priorityClassName=system-cluster-critical", "serviceAccountName=default", "service.type=NodePort", "service.annotations.owner=shop",
		"podSecurityContext.runAsNonRoot=true", "podSecurityContext.seccompProfile.type=RuntimeDefault", "envFrom[0].secretRef.name=channels",
		"securityContext.allowPrivilegeEscalation=false", "securityContext.capabilities.drop[0]=ALL",
		"affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution[0].topologyKey=rack",
		"affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution[0].labelSelector.matchLabels.team=shop",
		"topologySpreadConstraints[0].labelSelector.matchLabels.team=shop",
		"topologySpreadConstraints[0].maxSkew=1", "topologySpreadConstraints[0].topologyKey=zone", "topologySpreadConstraints[0].whenUnsatisfiable=DoNotSchedule",
		"extraVolumes[0].name=kafka", "extraVolumes[0].secret.secretName=kafka", "extraVolumeMounts[0].name=kafka", "extraVolumeMounts[0].mountPath=/kafka",
		"backup.to=s3:backups", "backup.resources.limits.cpu=1", "backup.podLabels.team=shop", "backup.podAnnotations.owner=shop",
	},
	"customized": {
		"env[0].name=SPOOLRAFT_LOG_LEVEL", "env[0].value=warn", "imagePullSecrets[0].name=registry", "nodeSelector.disk=ssd", "resources.limits.cpu=4",
		"tolerations[0].operator=Exists", "networkPolicy.clients[0].namespaceSelector.matchLabels.team=shop",
		"networkPolicy.egress[0].to[0].ipBlock.cidr=10.0.0.0/8", "networkPolicy.egress[0].ports[0].port=9092",
		"backup.to=s3:backups", "backup.schedule=@daily", "backup.serviceAccountName=uploader", "backup.scratchSize=1Ti", "backup.image=rclone:1",
	},
}

// declared holds the values with which TestPods runs nodes.
var declared = []string{
	"bootstrap=manual", "clientTLSSecret=spoolraft-api", "queues.orders.dedupWindowSeconds=3600", "queues.audit:eu=retentionSeconds: 1209600",
	`topics.events=subscriptions: {"audit:eu": null}`, "schedules.leap.cron=0 0 29 2 *", "schedules.leap.topic=events",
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
	size     corev1.ConfigMap
	policy   networkingv1.NetworkPolicy
	backup   batchv1.CronJob
	budget   policyv1.PodDisruptionBudget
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
			"v1/ConfigMap": &m.size, "v1/Service": &service, "apps/v1/StatefulSet": &m.set, "policy/v1/PodDisruptionBudget": &m.budget,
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
	if read(t, "helm/alerts.yml") != read(t, "monitoring/alerts.yml") {
		t.Fatal("the chart's copy of the alerts is outdated: run make manifest")
	}
	var rules map[string]any
	must(t, yaml.Unmarshal([]byte(read(t, "monitoring/alerts.yml")), &rules))
	want, _ := yaml.Marshal(rules)
	if got, _ := yaml.Marshal(decode(t, render(t, "monitoring.alerts=true")).rules["spec"]); string(got) != string(want) {
		t.Errorf("the chart has the rules\n%s", got)
	}
}

func TestScalingRestartsNoPod(t *testing.T) {
	if !reflect.DeepEqual(decode(t, render(t)).set.Spec.Template, decode(t, render(t, "replicas=5")).set.Spec.Template) {
		t.Error("the pod template depends on the number of replicas")
	}
}

// An earlier image would refuse a flag, so the hold must be a variable.
func TestUpgradesAreHeldByDefault(t *testing.T) {
	for values, want := range map[string]bool{"replicas=3": true, "upgrade=null": true, "upgrade=auto": false} {
		env := decode(t, render(t, values)).set.Spec.Template.Spec.Containers[0].Env
		if slices.Contains(env, corev1.EnvVar{Name: "SPOOLRAFT_UPGRADE", Value: "manual"}) != want {
			t.Errorf("with %s, the pods get %v", values, env)
		}
	}
}

func TestTheChartSurvivesABadImageAndADrain(t *testing.T) {
	for values, want := range map[string]int32{"replicas=3": 90, "minReadySeconds=null": 90, "minReadySeconds=0": 0} {
		m := decode(t, render(t, values))
		if got := m.set.Spec.MinReadySeconds; got != want {
			t.Errorf("with %s, an update waits for %d seconds", values, got)
		}
		if policy := m.budget.Spec.UnhealthyPodEvictionPolicy; policy == nil || *policy != policyv1.AlwaysAllow {
			t.Errorf("with %s, unready pods block a drain", values)
		}
	}
}

func TestTheNetworkPolicyAdmitsPrometheusOnlyIfItScrapes(t *testing.T) {
	const clients = "networkPolicy.clients[0].podSelector.matchLabels.team=shop"
	isPrometheus := func(peer networkingv1.NetworkPolicyPeer) bool {
		return peer.NamespaceSelector != nil && peer.NamespaceSelector.MatchLabels["kubernetes.io/metadata.name"] == "monitoring" &&
			peer.PodSelector.MatchLabels["app.kubernetes.io/name"] == "prometheus"
	}
	for values, want := range map[string]bool{"monitoring.scrape=true": true, "monitoring.scrape=false": false} {
		if peers := decode(t, render(t, clients, values)).policy.Spec.Ingress[0].From; slices.ContainsFunc(peers, isPrometheus) != want {
			t.Errorf("with %s, the policy admits %v", values, peers)
		}
	}
}

func TestACopyOfTheChartTakesAnyNameAndNamespace(t *testing.T) {
	copied := filepath.Join(t.TempDir(), "chart")
	output(t, exec.Command("cp", "-R", chart, copied))
	args := []string{"template", strings.Repeat("a", 50), copied, "--kube-version", "1.30.0", "--namespace", "shop"}
	text := output(t, testtool.Command(t, testtool.Helm, append(args, setFlags("backup.to=s3:b", "monitoring.scrape=true", "monitoring.alerts=true")...)...))
	if resources, placed := strings.Count(text, "\nkind: "), strings.Count(text, "\n  namespace: \"shop\"\n"); placed != resources {
		t.Errorf("%d of %d resources have the namespace", placed, resources)
	}
	if name := decode(t, text).backup.Name; len(name) > 52 {
		t.Errorf("Kubernetes rejects the CronJob %s", name)
	}
}

func TestBootstrapModeWithoutLookups(t *testing.T) {
	check := func(name, text, want string) {
		m := decode(t, text)
		var modes []string
		for _, env := range m.set.Spec.Template.Spec.Containers[0].Env {
			if env.Name != "SPOOLRAFT_BOOTSTRAP" {
				continue
			}
			if env.ValueFrom != nil {
				env.Value = m.size.Data[env.ValueFrom.ConfigMapKeyRef.Key]
			}
			modes = append(modes, env.Value)
		}
		if !slices.Equal(modes, []string{want}) {
			t.Errorf("with %s, the pods get the modes %q, want %s", name, modes, want)
		}
	}
	check("the plain manifest", read(t, "kubernetes.yaml"), "manual")
	for values, want := range map[string]string{
		"replicas=3": "manual", "bootstrap=auto": "auto", "maintenance=true": "manual",
		"clientTLSSecret=api": "manual", "clientTLSSecret=api,bootstrap=auto": "auto",
		"env[0].name=SPOOLRAFT_BOOTSTRAP,env[0].value=auto": "auto",
	} {
		check(values, render(t, values), want)
	}
}

func TestPlatformValuesReplaceTheDefaults(t *testing.T) {
	m := decode(t, render(t, slices.Concat(variants["platform"], []string{"networkPolicy.enabled=false"})...))
	job := m.backup.Spec.JobTemplate.Spec.Template
	for _, pod := range []corev1.PodTemplateSpec{m.set.Spec.Template, job} {
		if user := pod.Spec.SecurityContext; user.RunAsUser != nil || user.FSGroup != nil || pod.Labels["team"] != "shop" || pod.Annotations["owner"] != "shop" {
			t.Errorf("a pod has the labels %v, the annotations %v and %v", pod.Labels, pod.Annotations, user)
		}
	}
	for _, c := range slices.Concat(job.Spec.InitContainers, job.Spec.Containers) {
		if len(c.Resources.Requests) != 2 || len(c.Resources.Limits) != 2 {
			t.Errorf("a compute quota would reject the container %s: %v", c.Name, c.Resources)
		}
	}
	if m.policy.Name != "" {
		t.Error("the network policy is still there")
	}
}

// parentOf returns an empty chart named shop that depends on the chart in dir.
func parentOf(t *testing.T, dir string) string {
	parent := t.TempDir()
	const text = "{apiVersion: v2, name: shop, version: 1.0.0, dependencies: [{name: spoolraft, version: '*', condition: spoolraft.enabled}]}"
	must(t, os.WriteFile(filepath.Join(parent, "Chart.yaml"), []byte(text), 0o600))
	must(t, os.Mkdir(filepath.Join(parent, "charts"), 0o700))
	output(t, exec.Command("cp", "-RL", dir, filepath.Join(parent, "charts/spoolraft")))
	return parent
}

func TestADependencyLeavesTheReleaseNameToItsParent(t *testing.T) {
	parent := parentOf(t, chart)
	keepsName := func(release string) {
		t.Helper()
		text := output(t, testtool.Command(t, testtool.Helm, "template", release, parent, "--kube-version", "1.30.0", "--set", "spoolraft.image=spoolraft:2"))
		if !strings.Contains(text, "serviceName: "+release+"-nodes") {
			t.Errorf("nothing collides with %s, but it is renamed and loses its volumes:\n%s", release, text)
		}
	}
	keepsName("acme-shop")
	scaffold := filepath.Join(t.TempDir(), "shop")
	output(t, testtool.Command(t, testtool.Helm, "create", scaffold))
	must(t, os.Mkdir(filepath.Join(parent, "templates"), 0o700))
	must(t, os.Rename(filepath.Join(scaffold, "templates/_helpers.tpl"), filepath.Join(parent, "templates/_helpers.tpl")))
	keepsName("acme")

	helm := []string{"template", "acme-shop", parent, "--kube-version", "1.30.0", "--set"}
	text := output(t, testtool.Command(t, testtool.Helm, append(helm, "spoolraft.image=spoolraft:2,spoolraft.backup.to=s3:b,spoolraft.monitoring.scrape=true")...))
	checkManifest(t, decode(t, text), settings(t))
	if strings.Count(text, "acme") != strings.Count(text, "acme-shop-spoolraft") {
		t.Errorf("the chart uses the bare name of the release:\n%s", text)
	}
	if text := output(t, testtool.Command(t, testtool.Helm, append(helm, "spoolraft.enabled=false")...)); strings.TrimSpace(text) != "" {
		t.Errorf("a disabled dependency renders\n%s", text)
	}
}

func TestTheChartRejectsMistakes(t *testing.T) {
	for value, want := range map[string]string{
		"image=": "fixed tag", "image=spoolraft": "fixed tag", "image=spoolraft:latest": "fixed tag", "image=registry:5000/spoolraft": "fixed tag",
		"bootstrap=later": "bootstrap", "replicas=2": "replicas", "replica=5": "replica", "dataDirectory=/restored": "dataDirectory", "backup.too=s3:backups": "too",
		"quotas.messages=null": "messages", "maintenance=true,partition=1": "set partition to 0", "enabled=false": "condition",
		"queues.a/b.maxRetries=1": "a/b", "topics.events.subscriptions.audit.filter.id[0]=9007199254740993": "as text",
	} {
		if out, err := template(t, value).CombinedOutput(); err == nil || !strings.Contains(string(out), want) {
			t.Errorf("%s: %v\n%s", value, err, out)
		}
	}
}

func TestAPublicCertificateNeedsNoCAFile(t *testing.T) {
	text := render(t, "clientTLSSecret=public", "clientTLSAddress=queue.example.com:8443", "clientTLSPublicCA=true", "backup.to=s3:backups", "monitoring.scrape=true")
	job := decode(t, text).backup.Spec.JobTemplate.Spec.Template.Spec
	if env := job.InitContainers[0].Env; len(job.Volumes) != 1 || len(env) != 3 || env[0].Value != "https://queue.example.com:8443" {
		t.Errorf("the backup has the volumes %v and the variables %v", job.Volumes, env)
	}
	if !strings.Contains(text, "serverName: queue.example.com\n      relabelings:") {
		t.Error("Prometheus expects another name, or a CA")
	}
}
