package cli

import (
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
)

const channelJSON = `{"name":"payments","version":3,"changedAt":"2026-01-02T03:04:05.678Z","state":"loaded","config":{"steps":[{"enqueue":{"queue":"q"}}]}}`

// TestChannelOutput pins the requests and output of the channel and connector commands.
func TestChannelOutput(t *testing.T) {
	const (
		quarantined = `{"name":"other","version":4,"changedAt":"2026-01-02T03:04:05.678Z","state":"quarantined","reason":"its connector dedup-store does not exist","config":{}}`
		connector   = `{"name":"dedup-store","version":5,"changedAt":"2026-01-02T03:04:05.678Z","config":{"type":"cache","backend":"raft"}}`
		status      = `{"name":"payments","state":"loaded","since":"2026-01-02T03:04:05.678Z","store":"raft","kafkaLag":7,` +
			`"claims":{"open":1,"settled":40,"claimedTotal":43,"settledTotal":40,"releasedTotal":2,"lapsedTotal":0},` +
			`"kafka":{"topicLag":9,"unreadPartitions":1,"missingTopics":["refunds"],"brokersAway":1,"deadLettersTotal":2,"deadLetterFailuresTotal":3,` +
			`"exactlyOnce":true,"waitingPartitions":2,"jumpsTotal":3,"jumps":[` +
			`{"at":"2026-01-02T03:04:05Z","topic":"payments","partition":1,"effect":"skipped","firstOffset":5,"lastOffset":9,"cause":"the group was reset"},` +
			`{"at":"2026-01-02T03:04:05Z","topic":"payments","partition":2,"effect":"uncertain","firstOffset":0,"cause":"the topic was recreated"}],` +
			`"rebalancesTotal":4,"lastError":"Kafka does not answer: EOF","lastErrorAt":"2026-01-02T03:04:05.678Z"}}`
	)
	tests := []struct{ name, args, stdin, body string }{
		{"channel-put", "channel put payments --force", `{"steps":[]}`, channelJSON},
		{"channel-get", "channel get payments", "", channelJSON},
		{"channel-get-json", "channel get payments --json", "", channelJSON},
		{"channel-delete", "channel delete payments --force", "", ""},
		{"channel-list", "channel list --limit 2", "", `{"items":[` + channelJSON + `,` + quarantined + `],"next":"other"}`},
		{"channel-status", "channel status payments", "", status},
		{"channel-replay", "channel replay orders", "", `{"processed":12,"repeats":2,"failed":1,"remaining":0}`},
		{"connector-put", "connector put dedup-store", `{}`, connector},
		{"connector-list", "connector list", "", `{"items":[` + connector + `]}`},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			answer := reply{status: 200, body: tt.body}
			if tt.body == "" {
				answer.status = 204
			}
			got, requests := run(t, tt.stdin, strings.Fields(tt.args), answer)
			if got.code != exit.Done {
				t.Fatalf("exit code %d, stderr %q", got.code, got.stderr)
			}
			golden(t, tt.name, transcript(tt.args, requests, got))
		})
	}
}

// The "channel replay" command must terminate, even if some records fail again in every request and so
// return to the dead letters.
func TestReplaysEnd(t *testing.T) {
	first, next := reply{status: 200, body: `{"processed":3,"repeats":0,"failed":1,"remaining":2}`}, reply{status: 200, body: `{"processed":1,"repeats":0,"failed":1,"remaining":1}`}
	got, requests := run(t, "", []string{"channel", "replay", "in", "--json"}, first, next, next)
	if got.code != exit.Done || len(requests) != 2 || got.stdout != `{"processed":4,"repeats":0,"failed":2,"remaining":1,"stopped":""}`+"\n" {
		t.Errorf("after %d calls: exit code %d, %s%s", len(requests), got.code, got.stdout, got.stderr)
	}
	got, _ = run(t, "", []string{"channel", "replay", "in"}, reply{status: 200, body: `{"processed":1,"repeats":0,"failed":0,"remaining":2,"stopped":"no leader"}`})
	if got.code != exit.Failed || !strings.Contains(got.stderr, "no leader") {
		t.Errorf("a replay that stopped: exit code %d, %q", got.code, got.stderr)
	}
}

// The put command accepts the output of "get --json".
func TestPutAcceptsTheOutputOfGet(t *testing.T) {
	for text, want := range map[string]string{
		channelJSON: `{"steps":[{"enqueue":{"queue":"q"}}]}`, `{"steps":[],"config":1}`: `{"steps":[],"config":1}`,
		"\ufeff{}": `{}`, "\xff\xfe{\x00}\x00": `{}`,
	} {
		got, requests := run(t, text, []string{"channel", "put", "payments", "-", "--force"}, reply{status: 200, body: channelJSON})
		if got.code != exit.Done || requests[0].body != want {
			t.Errorf("put %s: exit code %d, sent %s", text, got.code, requests[0].body)
		}
	}
}

func TestChannelExitCodes(t *testing.T) {
	got, _ := run(t, "", []string{"channel", "status", "in"}, reply{status: 200, body: `{"name":"in","state":"quarantined","reason":"why","since":"2026-01-02T03:04:05Z"}`})
	if got.code != exit.Failed || !strings.Contains(got.stderr, "why") {
		t.Errorf("a quarantined channel: exit code %d, %q", got.code, got.stderr)
	}
	got, _ = run(t, "", []string{"channel", "status", "in"}, reply{status: 200, body: `{"name":"in","state":"loaded","warning":"Redis can evict keys","since":"2026-01-02T03:04:05Z"}`})
	if got.code != exit.Done || !strings.Contains(got.stdout, "Warning  Redis can evict keys") {
		t.Errorf("a channel with a warning: exit code %d, %q", got.code, got.stdout)
	}
	if got := runAlone("", []string{"channel", "put", "in", "/does/not/exist", "--key", "k"}); got.code != exit.Usage {
		t.Errorf("no file: exit code %d, %q", got.code, got.stderr)
	}
}
