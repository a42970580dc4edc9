package explain

import (
	"fmt"
	"strings"

	"github.com/spoolraft/spoolraft/fsm"
)

// Spool explains what keeps a whole spool from accepting or delivering messages.
// Only if showQuotas is set do the sentences give the spool's quotas and usage.
func Spool(s *fsm.SpoolInfo, d *fsm.Diagnosis, showQuotas bool) (all []Explanation) {
	if s.Suspended {
		return []Explanation{{
			Cause: "suspended", Severity: severityNames[fsm.SeverityWarning], Label: "suspended",
			Title:  "The spool " + s.Name + " is suspended.",
			Detail: "It rejects every request for its queues, and its messages still expire.",
			Advice: "An administrator of the cluster can resume it.",
		}}
	}
	if d.Lacking != "" {
		all = append(all, Explanation{
			Cause: "cluster_full", Severity: severityNames[fsm.SeverityError], Label: "cluster full",
			Title:  "The cluster is full.",
			Detail: "A node has too little " + resourceNames[d.Lacking] + ", so " + rejectedSends(d),
			Advice: "Consume or purge messages. The cluster's status tells an administrator the largest holders of all spools.",
		})
	}
	if d.LacksKeyMemory {
		all = append(all, Explanation{
			Cause: "dedup_memory", Severity: severityNames[fsm.SeverityError], Label: "no memory for keys",
			Title:  "The memory for deduplication keys is full.",
			Detail: "Sends with a new key are rejected for the queue " + d.MostKeys + " of spool " + s.Name + ", and for any other that holds about as many keys.",
			Advice: "Wait for keys to expire, or have the nodes given more memory. Consuming messages frees no keys.",
		})
	}
	if e, isTight := explainQuotas(s, showQuotas); isTight {
		all = append(all, e)
	}
	return all
}

func rejectedSends(d *fsm.Diagnosis) string {
	if d.Holder == "" {
		return "sends are rejected."
	}
	return "sends are rejected for the " + d.Holder + ", which holds " + d.Holds + ", and for any other that holds about as much."
}

var resourceNames = map[string]string{fsm.OnMemory: "memory", fsm.OnDisk: "disk space"}

// nearlyFull is the share of a quota from which it is worth a warning.
const nearlyFull = 0.9

func explainQuotas(s *fsm.SpoolInfo, showQuotas bool) (_ Explanation, isTight bool) {
	quotas := [...]struct {
		unit        string
		used, limit uint64
	}{
		{"messages", s.Messages, s.Quotas.MaxMessages},
		{"payload bytes", s.DataBytes, s.Quotas.MaxDataBytes},
		{"deduplication keys", s.DedupKeys, s.Quotas.MaxDedupKeys},
		{"queues", s.Queues, s.Quotas.MaxQueues},
	}
	severity := fsm.SeverityWarning
	state := "nearly full"
	var sentences []string
	for _, q := range quotas {
		if q.limit == 0 || float64(q.used) < nearlyFull*float64(q.limit) {
			continue
		}
		sentence := fmt.Sprintf("%s has almost reached its quota of %s.", s.Name, q.unit)
		if q.used >= q.limit {
			severity = fsm.SeverityError
			state = "full"
			sentence = fmt.Sprintf("%s has reached its quota of %s.", s.Name, q.unit)
		}
		if showQuotas {
			sentence = fmt.Sprintf("%s holds %s of %s %s.", s.Name, number(q.used), number(q.limit), q.unit)
		}
		sentences = append(sentences, "Spool "+sentence)
	}
	return Explanation{
		Cause: "quota", Severity: severityNames[severity], Label: "spool " + state,
		Title:  "The spool is " + state + ".",
		Detail: strings.Join(sentences, " ") + " Requests that exceed a quota are rejected.",
		Advice: "Make room, or have the quota raised.",
	}, len(sentences) > 0
}
