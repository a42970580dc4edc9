package explain

import "github.com/spoolraft/spoolraft/fsm"

// These explain the stored settings that can only lose messages.

// CoalescedDeadLetters explains a dead-letter queue that coalesces. The source is what sends it dead letters.
func CoalescedDeadLetters(source, target string) Explanation {
	return Explanation{
		Cause: "dead_letters_coalesce", Severity: severityNames[fsm.SeverityError], Label: "dead letters are replaced",
		Title:  "The dead-letter queue " + target + " coalesces.",
		Detail: "A dead letter of " + source + " replaces the earlier one of its group, which is lost.",
		Advice: "Choose a dead-letter queue that does not coalesce.",
	}
}

// ContentBasedDedup explains a coalescing queue that deduplicates the sends of SQS clients by their content.
var ContentBasedDedup = Explanation{
	Cause: "content_based_dedup", Severity: severityNames[fsm.SeverityError], Label: "repeated jobs are dropped",
	Title:  "This coalescing queue has ContentBasedDeduplication.",
	Detail: "It drops a request that equals an earlier one in its window, even if the earlier one has run.",
	Advice: "Give each request its own MessageDeduplicationId, and turn ContentBasedDeduplication off.",
}

// FilterMistake explains a part of a subscription's filter that can never match.
func FilterMistake(topic, mistake string) Explanation {
	return Explanation{
		Cause: "filter_never_matches", Severity: severityNames[fsm.SeverityError], Label: "filter never matches",
		Title:  "A part of the filter for the topic " + topic + " can never match.",
		Detail: mistake,
		Advice: "Correct the filter of the queue's subscription.",
	}
}
