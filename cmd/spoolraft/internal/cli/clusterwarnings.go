package cli

import (
	"slices"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/internal/warning"
)

// The commands decide by the kinds of a status's warnings, and add their own warnings to [client.Cluster.WarningDetails].

// apiCertificateRejected is the kind of the warning that this command has rejected a node's certificate.
const apiCertificateRejected = "api_certificate_rejected"

// warningOf returns the text of the first warning that has one of these kinds, or "".
func warningOf(o client.Cluster, kinds ...string) string {
	for _, w := range o.WarningDetails {
		if slices.Contains(kinds, w.Kind) {
			return w.Text
		}
	}
	return ""
}

func warns(o client.Cluster, kinds ...string) bool { return warningOf(o, kinds...) != "" }

// addWarning adds a warning, unless the status has it already.
func addWarning(o *client.Cluster, kind, text string) {
	if w := (client.Warning{Kind: kind, Text: text}); !slices.Contains(o.WarningDetails, w) {
		o.WarningDetails = append(o.WarningDetails, w)
	}
}

// splitOf returns the status's warning of a second cluster, or "" if it has none.
func splitOf(o client.Cluster) string { return warningOf(o, warning.SplitBrain) }

// certificateProblemOf returns the first rejected certificate that a status names, or "".
func certificateProblemOf(o client.Cluster) string {
	return warningOf(o, warning.CertificateRejected, apiCertificateRejected)
}

// warnsOfImpairment reports whether a warning says that the cluster does not work as it should.
func warnsOfImpairment(o client.Cluster) bool {
	return warns(o, warning.SplitBrain, warning.OtherDataWaits, warning.LogTimeAhead, warning.ClockWrong,
		warning.CertificateRejected, apiCertificateRejected, warning.QueueFilesRefused, warning.NodeFull, warning.NodeCrowded)
}
