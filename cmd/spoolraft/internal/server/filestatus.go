package server

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/certs"
	"github.com/spoolraft/spoolraft/internal/warning"
)

// These flags name the files that must be the same on all nodes.
const (
	flagKeys       = "keys"
	flagGossipKeys = "gossip-keys"
	flagSQSKeys    = "sqs-keys"
)

// noKeys is what a node reports in place of a key file's fingerprint (a short hash) if it uses no such
// file.
const noKeys = "none"

// shorten returns the first bytes of a hash in hex, which are enough to tell files apart.
func shorten(hash digest) string { return hex.EncodeToString(hash[:6]) }

// fileReport is what a node tells the other members about its key and certificate files. Nodes of
// different versions exchange it as JSON, so its field names must not change.
type fileReport struct {
	warning.List
	confirmation                   // see [lastBackup]
	Fingerprints map[string]string // a fingerprint of each key file, by the name of its flag
}

// fileStatus publishes the state of a node's key and certificate files, both as metrics and in the node's
// note. A note is a short text that the cluster passes on to the other members.
type fileStatus struct {
	node    string
	secrets *secrets
	backup  *lastBackup
	encoded atomic.Pointer[string] // the latest fileReport

	expiry, renewal, rejected, differs *prometheus.GaugeVec
}

func newFileStatus(node string, s *secrets, backup *lastBackup) *fileStatus {
	gauge := func(name, help, label string) *prometheus.GaugeVec {
		return prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: name, Help: help}, []string{label})
	}
	f := &fileStatus{
		node: node, secrets: s, backup: backup,
		expiry:   gauge("spoolraft_certificate_expiry_timestamp_seconds", "The earliest expiry in the api or peer certificate chain of this node, in Unix seconds. A CA counts if it is in ca.crt beside the certificate.", "certificate"),
		renewal:  gauge("spoolraft_certificate_renewal_due", "1 while a certificate in a chain of this node expires soon, and 2 once that is imminent or past.", "certificate"),
		rejected: gauge("spoolraft_file_rejected", "1 while this node cannot use the current contents of a key or certificate file.", "flag"),
		differs:  gauge("spoolraft_file_differs", "1 while a reachable member uses other keys than this node.", "flag"),
	}
	f.update(nil)
	return f
}

func (f *fileStatus) collectors() []prometheus.Collector {
	return []prometheus.Collector{f.expiry, f.renewal, f.rejected, f.differs, f.backup.collector()}
}

// note returns the latest [fileReport] as JSON, for the cluster to pass on to the other nodes. It
// implements cluster.Config.Note.
func (f *fileStatus) note() string { return *f.encoded.Load() }

// update refreshes the metrics and the encoded [fileReport] that this node shares with the other nodes.
// The argument notes holds the reports that the nodes have shared, by node name. update must not run while
// the key and certificate files are being reloaded.
func (f *fileStatus) update(notes map[string]string) {
	s := f.secrets
	reports := decodeReports(notes)
	report := fileReport{Fingerprints: s.fingerprints, confirmation: f.backup.learn(reports)}
	for _, file := range s.files {
		f.rejected.WithLabelValues(file.flag).Set(oneIf(file.failed != nil))
		if file.failed != nil {
			report.Add(warning.FileRejected, fmt.Sprintf(
				"%s rejected a change to --%s, so the previous version stays in use and the node cannot restart: %v", f.node, file.flag, file.failed))
		}
	}
	report.Append(f.checkChain("api", s.api))
	report.Append(f.checkChain("peer", s.peers))
	encoded, _ := json.Marshal(report) // Strings always encode.
	f.encoded.Store(new(string(encoded)))

	reports[f.node] = report
	for flag := range s.fingerprints {
		f.differs.WithLabelValues(flag).Set(oneIf(len(groupByFingerprint(reports, flag)) > 1))
	}
}

// checkChain sets the metrics of a certificate chain, and returns its warnings. It judges each certificate,
// because a CA needs more notice than the short-lived certificates below it.
func (f *fileStatus) checkChain(use string, identity *certs.Identity) (w warning.List) {
	if identity == nil {
		return w
	}
	highest := notDue
	for _, c := range identity.Chain() {
		highest = max(highest, urgencyOf(c))
		if when := describeExpiry(c); when != "" {
			w.Add(warning.CertificateExpires, fmt.Sprintf("%q in the %s certificate chain of %s %s: renew it", c.Subject.CommonName, use, f.node, when))
		}
	}
	if identity.Truncated() {
		w.Add(warning.CertificateIncomplete, fmt.Sprintf("an intermediate in the %s certificate chain of %s is incomplete: copy its tls.crt again", use, f.node))
	}
	f.expiry.WithLabelValues(use).Set(float64(identity.FirstToExpire().NotAfter.Unix()))
	f.renewal.WithLabelValues(use).Set(float64(highest))
	return w
}

func oneIf(condition bool) float64 {
	if condition {
		return 1
	}
	return 0
}

// decodeReports returns the reports in the members' notes, by node.
func decodeReports(notes map[string]string) map[string]fileReport {
	reports := make(map[string]fileReport)
	for node, note := range notes {
		var r fileReport
		if json.Unmarshal([]byte(note), &r) == nil {
			reports[node] = r
		}
	}
	return reports
}

// groupByFingerprint groups the nodes by their fingerprint for the file that flag names. It returns each
// group as a sorted list of names, such as "n1, n2".
func groupByFingerprint(reports map[string]fileReport, flag string) (groups []string) {
	nodes := make(map[string][]string)
	for _, node := range slices.Sorted(maps.Keys(reports)) {
		if fingerprint, ok := reports[node].Fingerprints[flag]; ok {
			nodes[fingerprint] = append(nodes[fingerprint], node)
		}
	}
	for _, same := range nodes {
		groups = append(groups, strings.Join(same, ", "))
	}
	slices.Sort(groups)
	return groups
}

// fileWarnings returns the status warnings about the nodes' key and certificate files, including key files
// that differ between nodes. The argument notes maps each node's name to its [fileReport] in JSON.
func fileWarnings(notes map[string]string) (w warning.List) {
	reports := decodeReports(notes)
	for _, node := range slices.Sorted(maps.Keys(reports)) {
		w.Append(reports[node].List)
	}
	for _, flag := range []string{flagKeys, flagGossipKeys, flagSQSKeys} {
		if groups := groupByFingerprint(reports, flag); len(groups) > 1 {
			w.Add(warning.KeysDiffer, fmt.Sprintf("the keys in --%s differ between nodes (%s): give every node the same file", flag, strings.Join(groups, " versus ")))
		}
	}
	return w
}
