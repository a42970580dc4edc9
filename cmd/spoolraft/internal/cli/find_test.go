package cli

import (
	"regexp"
	"testing"
)

// The find command locates a message on a real node by its deduplication key, or by the key's hash. The
// peek and recv commands show the message's trace context. After the message fails and is moved to another
// queue, the messages command shows the queue in which it failed.
func TestFollowAMessage(t *testing.T) {
	api := faultyNode(t, readyNode(t))
	prints := func(pattern string, args ...string) []string {
		t.Helper()
		got := runAlone("", append(args, "--api", api, "--key", "k"))
		found := regexp.MustCompile(pattern).FindStringSubmatch(got.stdout)
		if got.code != 0 || found == nil {
			t.Fatalf("%q: %+v, want %s", args, got, pattern)
		}
		return found
	}
	const trace = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
	prints("orders", "queue", "create", "orders", "--dedup-window", "1h")
	prints("parked", "queue", "create", "parked")
	batch := `{"items": [{"payload": "a lamp", "dedupString": "für Müller", "traceparent": "` + trace + `"}]}`
	if got := runAlone(batch, []string{"send", "orders", "--batch", "--api", api, "--key", "k"}); got.code != 0 {
		t.Fatalf("%+v", got)
	}
	prints(`orders +1-1 +visible`, "find", "--dedup-key", "für Müller")
	prints(`orders +1-1 +visible`, "find", "--dedup-hash", "740ef681d1d78173964ee3b37f33395d")
	prints(`Traceparent +`+trace, "peek", "orders")
	lease := prints(`"lease":"([^"]+)".*"traceparent":"`+trace, "recv", "orders", "--json")[1]
	prints("", "fail", lease)
	prints("done", "queue", "move", "orders", "--to", "parked", "--state", "failed")
	prints(`2-1 +visible .* by fail in orders`, "messages", "parked")
	prints(`"traceparent":"`+trace, "peek", "parked", "--json")
	prints(`Traceparent +`+trace, "recv", "parked")
}
