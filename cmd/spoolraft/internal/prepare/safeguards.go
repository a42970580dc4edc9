package prepare

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// The values of a node's setting "bootstrap".
const (
	autoBootstrap   = "auto"
	manualBootstrap = "manual"
)

// bootstrapSetting matches that setting in config.yaml, and captures its value.
var bootstrapSetting = regexp.MustCompile(`(?m)^bootstrap *: *["']?(\w*)["']?`)

// Safeguards are the protections that change how a cluster is installed. A new directory gets both. An older one
// gets separate keys only on request, because its owner's scripts may renew only tls.crt.
type Safeguards struct {
	Bootstrap    string // the nodes' bootstrap mode; in a request, "" keeps the current one
	SeparateKeys bool   // whether clients get their own TLS key, in the subdirectory api
}

// safeguards returns the safeguards of the directory once the request has changed its layout.
func (r Request) safeguards(before, after Layout) Safeguards {
	s := r.Safeguards
	s.SeparateKeys = s.SeparateKeys || len(before.Nodes) == 0 || after.IsForChart()
	var modes []string
	for _, n := range before.Nodes {
		s.SeparateKeys = s.SeparateKeys || exists(filepath.Join(r.dirOf(n), apiDir))
		config, _ := os.ReadFile(filepath.Join(r.dirOf(n), configFile)) // refresh reports an unreadable file.
		if found := bootstrapSetting.FindSubmatch(config); found != nil {
			modes = append(modes, string(found[1]))
		}
	}
	choseAuto := len(modes) > 0 && !slices.Contains(modes, manualBootstrap)
	if choseAuto {
		s.Bootstrap = cmp.Or(s.Bootstrap, autoBootstrap)
	}
	s.Bootstrap = cmp.Or(s.Bootstrap, manualBootstrap)
	return s
}

// placeClientKey returns the subdirectory of a node's directory for the key that cannot join the cluster. Every
// node gets that key, so that a load balancer never needs a peer key. It moves to apiDir once the node is to use it.
func (r Request) placeClientKey(dir string, s Safeguards) (string, error) {
	spare, used := filepath.Join(dir, spareAPIDir), filepath.Join(dir, apiDir)
	switch {
	case !s.SeparateKeys:
		return spare, nil
	case exists(spare) && !exists(used):
		return used, os.Rename(spare, used)
	case r.isOutside(holder{dir: spare}):
		return used, nil
	}
	return used, os.RemoveAll(spare)
}

// IsForChart reports whether the layout names the Helm chart's first pod and its service. Such nodes always
// get the subdirectory api, because the chart's values decide whether they use it.
func (l Layout) IsForChart() bool {
	return slices.ContainsFunc(l.Hosts, func(host string) bool {
		service, domain, _ := strings.Cut(host, ".")
		return l.has(service+"-0") && (domain == "" || strings.Contains(domain, ".svc"))
	})
}
