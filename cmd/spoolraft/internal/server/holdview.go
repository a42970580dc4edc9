package server

import (
	"cmp"
	"context"
	"errors"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
)

// podView is what a deleted pod knows about its cluster. It needs two sources: only Kubernetes knows which
// other pods are being deleted, and only the node knows the members and the links between them.
// A source that fails leaves its fields zero, which ends no hold.
type podView struct {
	others      int  // the other pods that are ready and are not being deleted
	alone       bool // whether there are none
	listed      bool // whether DNS still lists this pod, and so perhaps others that were deleted with it
	first       bool // whether this pod has the lowest address among those that are deleted or unready
	replaced    bool // whether Kubernetes has forgotten this pod, so that another may have its name
	lookupError error

	unready bool
	members int  // 0 if unknown
	mayFail bool // whether any one voter may fail
	faulty  bool // whether this node has a slow, full or damaged disk or a bad link, and the others are a quorum without it
}

// askKubernetes looks up the service of the ready pods, and the hosts of --join, which also have the unready and deleted ones.
func (v *podView) askKubernetes(ctx context.Context, readyService string, join []string) {
	ready, readyErr := podsOf(ctx, readyService)
	interfaces, ownErr := net.InterfaceAddrs()
	if v.lookupError = cmp.Or(readyErr, ownErr); v.lookupError != nil {
		return
	}
	var all []string
	for _, address := range join {
		host, _, _ := net.SplitHostPort(address)
		found, err := podsOf(ctx, host)
		all, v.lookupError = append(all, found...), cmp.Or(v.lookupError, err)
	}
	var own []string
	for _, address := range interfaces {
		ip, _, _ := strings.Cut(address.String(), "/")
		own = append(own, ip)
	}
	v.place(own, ready, all)
	v.replaced = v.replaced && v.lookupError == nil && listsEveryPod(join, readyService)
}

// listsEveryPod reports whether --join has the chart's service of all pods. Other hosts may omit a pod that exists.
func listsEveryPod(join []string, readyService string) bool {
	service := func(address string) string { return address[:strings.IndexAny(address+":", ".:")] }
	release, isOurs := strings.CutSuffix(service(readyService), "-ready")
	return isOurs && slices.ContainsFunc(join, func(address string) bool { return service(address) == release+"-nodes" })
}

// namespaceDomain finds the search domain of the pod's namespace, such as default.svc.cluster.local.
var namespaceDomain = regexp.MustCompile(`(?m)^search\b.*?[ \t]([^\s.]+\.svc\.\S*[^\s.])`)

// podsOf returns the addresses of a headless service, whose name does not exist while it has none. It asks only in the
// pod's own namespace, because a search of further domains would mix their responses and failures with this one's.
func podsOf(ctx context.Context, service string) ([]string, error) {
	config, _ := os.ReadFile("/etc/resolv.conf") // Without the file, there are no further domains.
	if domain := namespaceDomain.FindSubmatch(config); domain != nil && !strings.ContainsAny(service, ".:") {
		service += "." + string(domain[1]) + "."
	}
	addresses, err := (&net.Resolver{PreferGo: true, StrictErrors: true}).LookupHost(ctx, service)
	if e, ok := errors.AsType[*net.DNSError](err); ok && e.IsNotFound {
		return nil, nil
	}
	return addresses, err
}

// place records where the pod with the addresses own stands among the ready pods and all pods.
func (v *podView) place(own, ready, all []string) {
	isOwn := func(address string) bool { return slices.Contains(own, address) }
	if v.others, v.listed = len(ready), slices.ContainsFunc(ready, isOwn); v.listed {
		v.others--
	}
	v.alone, v.replaced = v.others == 0, !slices.ContainsFunc(all, isOwn)
	rest := slices.DeleteFunc(all, func(address string) bool { return slices.Contains(ready, address) })
	v.first = len(rest) > 0 && isOwn(slices.Min(rest))
}

// viewOf asks the node at url. It uses the endpoints that need no API key.
func viewOf(url, node string) podView {
	if askReady(url+"/readyz") != nil {
		return podView{unready: true}
	}
	metrics, err := localClient.Get(url + "/metrics")
	if err != nil {
		return podView{}
	}
	defer metrics.Body.Close()
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(metrics.Body)
	if err != nil {
		return podView{}
	}
	return viewFrom(families, node)
}

// viewFrom returns what a ready node's metrics say about the node and its cluster.
func viewFrom(families map[string]*dto.MetricFamily, node string) podView {
	series := func(name string) []*dto.Metric { return families[name].GetMetric() }
	isSet := func(m *dto.Metric) bool { return m.GetGauge().GetValue() > 0 }
	isOwn := func(fault *dto.Metric) bool {
		return labelOf(fault, "member") == node || labelOf(fault, "peer") == node
	}
	cutsOthers := func(fault *dto.Metric) bool { return labelOf(fault, "kind") == "link_down" && !isOwn(fault) }

	members := series("spoolraft_member_reachable")
	reachable := 0
	for _, m := range members {
		if isSet(m) {
			reachable++
		}
	}
	faults := series("spoolraft_cluster_fault")
	diskFull := slices.ContainsFunc(series("spoolraft_disk_full"), isSet)
	damaged := len(series("spoolraft_file_damaged")) > 0
	hasFault := diskFull || damaged || slices.ContainsFunc(faults, isOwn)
	// Kubernetes lists the pod of a dead machine as ready for most of a minute, and knows nothing of links.
	othersAreAQuorum := reachable-1 > len(members)/2 && !slices.ContainsFunc(faults, cutsOthers)
	return podView{
		members: len(members),
		mayFail: slices.ContainsFunc(series("spoolraft_voters_may_fail"), isSet),
		faulty:  hasFault && othersAreAQuorum,
	}
}

func labelOf(m *dto.Metric, name string) string {
	for _, label := range m.GetLabel() {
		if label.GetName() == name {
			return label.GetValue()
		}
	}
	return ""
}
