// Package monitoring tests deploy/monitoring with a real Prometheus that scrapes real clusters.
// It runs every query, causes the incidents that the alerts cover, and renders the dashboard's
// panels during a leader failure.
package monitoring
