package httpapi

import (
	"cmp"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/spoolraft/spoolraft/httpapi/internal/format"
	"github.com/spoolraft/spoolraft/internal/warning"
)

// warnOfExpiringKeys adds a warning to the cluster's status for each API key that expires soon.
func (s *Server) warnOfExpiringKeys(o *ClusterOverview) {
	for _, k := range s.keys.Expiring(time.Now()) {
		name := cmp.Or(k.Label, fmt.Sprintf("on line %d of the key file", k.Line))
		text := fmt.Sprintf("the API key %s expires at %s: give its programs a new key, and then revoke it", name, format.Time(k.ExpiresAtMs))
		o.Warnings = append(o.Warnings, text)
		o.WarningDetails = append(o.WarningDetails, warning.Warning{Kind: warning.KeyExpires, Text: text})
	}
}

// keyExpiryMetric names no key, because the metrics need none.
func (s *Server) keyExpiryMetric() prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "spoolraft_api_key_expiry_timestamp_seconds",
		Help: "When the first of the API keys that are due for replacement expires, in Unix seconds, or 0 if none is due.",
	}, func() float64 {
		expiring := s.keys.Expiring(time.Now())
		if len(expiring) == 0 {
			return 0
		}
		return float64(expiring[0].ExpiresAtMs / 1000)
	})
}
