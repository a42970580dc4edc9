package term

import (
	"cmp"
	"regexp"
	"strings"
)

// This file rewords the errors of the HTTP API, which name headers and JSON fields, for those who type flags and commands.

// apiPhrases has the wording that differs at the command line. The first match wins.
var apiPhrases = strings.NewReplacer(
	"Send a valid API key in the header Authorization: Bearer KEY", "Give a valid one in SPOOLER_KEY, with --key or in the context",
	"Send the token exactly as you received it, in a header of the same name", "Give the lease that recv has printed, or the handle from send, find or messages, and not a message ID",
	"Set dedupWindowSeconds on the queue", "Run spoolraft queue update with --dedup-window",
	"Set dedupWindowSeconds on the topic", "Run spoolraft topic update with --dedup-window",
	" or Idempotency-Key", "",
	"the same Spoolraft-Call, the same deduplication key, the same receive key or repeatable=true", "the same --dedup-key or --receive-key, or with --repeatable",
	"Use PATCH to", "Use the command update to",
	"Use take-back", "Use release --handle",
	"GET /v1/keys", "spoolraft key list",
	"GET /v1/cluster", "spoolraft cluster status",
	"Retry after the time in Retry-After", "Try again later",
	"correct the request and send it again", "correct the command and run it again",
	"the next field of the previous page", "the one that the previous page suggests",
	"the uid or asOf", "--uid",
	" name in the path", " name",
	"The field payload", "The payload",
	"The field fault", "The fault",
	"The field name", "The name",
	"The query parameter to ", "The node ",
	"The query parameter id ", "The ID ",
	"The query parameter queue ", "Each queue ",
	"use your client's option force", "add --force",
	`, "debounce" or null`, ` or "debounce"`,
	", or null for none", "",
	"The field provenance", "The provenance",
	"priority of the item", "priority", "tenant of the item", "tenant", "group of the item", "group", "attributes of the item", "attributes",
	"a deadLetterQueue", "--dead-letter-queue",
)

// flagsByName has the flag for each name of the API that is not a single word, or whose flag has another word.
var flagsByName = map[string]string{
	"leaseTimeoutSeconds": "--lease-timeout", "maxRetries": "--max-retries", "unlimitedRetries": "--unlimited-retries", "retryBackoff": "--retry-backoff",
	"dedupWindowSeconds": "--dedup-window", "retentionSeconds": "--retention", "resultRetentionSeconds": "--result-retention", "recvRateLimit": "--recv-rate-limit",
	"deadLetterQueue": "--dead-letter-queue", "deadLetterExpired": "--dead-letter-expired", "tenantConcurrency": "--tenant-concurrency",

	"maxMessages": "--max-messages", "maxDataBytes": "--max-data-bytes", "maxDedupKeys": "--max-dedup-keys", "maxQueues": "--max-queues",
	"maxSchedules": "--max-schedules", "maxRetentionSeconds": "--max-retention",

	"requireMatch": "--require-match", "filterOn": "--filter-on",
	"timeZone": "--time-zone", "everySeconds": "--every", "startAt": "--start", "endAt": "--end", "delaySeconds": "--delay", "deliverAt": "--deliver-at",
	"leaseSeconds": "--lease", "waitSeconds": "--wait", "receiveKey": "--receive-key", "perGroup": "--per-group", "perSecond": "--per-second",
	"attributes": "--attribute", "text": "--contains", "reason": "--with-reason", "reasonContains": "--reason-contains",
	"expiresAt": "--expires", "delayMs": "--delay", "forMs": "--for", "firstOfKey": "--first-of-key", "perItem": "--per-item",

	"Spooler-Delay-Seconds": "--delay", "Spooler-Deliver-At": "--deliver-at", "Spooler-Dedup-String": "--dedup-key", "Spooler-Dedup-Hash": "--dedup-hash",
	"Spooler-Attributes": "--attribute", "Spooler-Group": "--group", "Spooler-Tenant": "--tenant", "Spooler-Priority": "--priority", "Spooler-Reason": "--reason",
}

// apiName matches a name that the text announces as one of the API's, or else a word with a capital letter inside.
var apiName = regexp.MustCompile(`[Tt]he (?:setting|field|member|header|query parameter) ([\w-]+)|"[^"]*"|\b[A-Za-z][a-z]*-?[A-Z][\w-]*`)

// InFlagWords rewords an error of the HTTP API for the command line. It leaves quoted text alone.
func InFlagWords(text string) string {
	return apiName.ReplaceAllStringFunc(apiPhrases.Replace(text), func(found string) string {
		if announced := apiName.FindStringSubmatch(found)[1]; announced != "" {
			return cmp.Or(flagsByName[announced], "--"+announced)
		}
		return cmp.Or(flagsByName[found], found)
	})
}
