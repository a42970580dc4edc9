package httpapi

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

const auditKeys = `ops-key name=ops
shop-key scopes=send,receive name=shop
support-key scopes=read,peek queues=orders name=support
former-key expires=2020-01-01T00:00:00Z name=former
nameless-key scopes=read,peek
`

type auditRig struct {
	*sqsRig
	log *syncBuffer
}

func newAuditRig(t *testing.T) auditRig {
	file, err := ParseKeys(strings.NewReader(auditKeys + "all-key name=setup"))
	if err != nil {
		t.Fatal(err)
	}
	log := new(syncBuffer)
	r := newSQSRig(t, func(c *Config) {
		c.AnyKey, c.Keys, c.Channels, c.Logger = false, file, fakeChannels{}, slog.New(slog.NewJSONHandler(log, nil))
	})
	return auditRig{r, log}
}

func (r auditRig) as(who, method, path, body string, h ...string) (header func(string) string, text string) {
	if !strings.HasPrefix(path, "/v1/") {
		path = spoolURL + path
	}
	w := do(r.Server, method, path, body, append(h, "Authorization", "Bearer "+who+"-key")...)
	return w.Header().Get, w.Body.String()
}

var auditRoutine = regexp.MustCompile(`^.*"operation":"|"outcome":"\w*",|"remote":"[^"]*",?|"spool":"default",?|"keyId":"\w*",?|"document":"\w{64}",?|"`)

// lines returns the audit log without the rig's own lines, and without what is the same in every line.
func (r auditRig) lines() (lines []string) {
	for line := range strings.Lines(r.log.String()) {
		if strings.Contains(line, `"msg":"audit"`) && !strings.Contains(line, `"key":"setup"`) {
			lines = append(lines, strings.TrimSuffix(strings.TrimSuffix(auditRoutine.ReplaceAllString(line, ""), "}\n"), ","))
		}
	}
	return lines
}

func (r auditRig) wantLines(want ...string) {
	r.t.Helper()
	if got := r.lines(); !slices.Equal(got, want) {
		r.t.Errorf("the audit log has\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	if text := r.log.String(); strings.Contains(text, "private") || strings.Contains(text, "cHJpdmF0") || strings.Contains(text, "-key") {
		r.t.Errorf("the log has a payload or a secret:\n%s", text)
	}
}

// TestADayOfSupport follows a customer's complaint. The lines alone must tell who saw the order, and who changed what.
func TestADayOfSupport(t *testing.T) {
	r := newAuditRig(t)
	r.as("all", "PUT", "/queues/orders", `{"resultRetentionSeconds":3600}`)
	r.as("all", "PUT", "/queues/payroll", "{}")

	// The shop's ordinary work leaves no line.
	sent, _ := r.as("shop", "POST", "/queues/orders/send", "private order")
	leased, _ := r.as("shop", "POST", "/queues/orders/recv", "")
	r.as("shop", "POST", "/ack-with-result", "private receipt", headerLease, leased(headerLease))
	if _, text := r.as("shop", "POST", "/wait", `{"items":[{"id":"`+sent(headerResultToken)+`"}]}`); !strings.Contains(text, "private receipt") {
		t.Fatal(text)
	}
	stuck, _ := r.as("shop", "POST", "/queues/orders/send?handle=true", "private complaint")
	salary, _ := r.as("shop", "POST", "/queues/payroll/send?handle=true", "private salary")

	r.as("former", "GET", "/queues", "")
	r.as("mistyped", "GET", "/queues", "")
	r.as("support", "GET", "/queues/orders/messages", "")
	r.as("support", "POST", "/queues/orders/search", `{"text":"private"}`)
	r.as("support", "POST", "/inspect", "", headerHandle, stuck(headerHandle))
	r.as("support", "POST", "/wait", `{"items":[{"id":"`+sent(headerMessageID)+`"}]}`)
	r.as("support", "POST", "/inspect", "", headerHandle, salary(headerHandle))
	r.as("nameless", "POST", "/preview", "", headerHandle, salary(headerHandle))
	r.as("ops", "PATCH", "/queues/orders", `{"retentionSeconds":60,"resultRetentionSeconds":3600}`)
	r.as("ops", "POST", "/discard", "", headerHandle, stuck(headerHandle))
	r.as("ops", "PUT", "/v1/keys/"+idOf("temp-key"), `{"name":"temp","scopes":["read"],"queues":["orders"],"expiresAt":"2999-01-01T00:00:00Z"}`)
	r.as("ops", "DELETE", "/v1/keys/"+idOf("temp-key"), "")
	r.as("temp", "GET", "/queues", "")

	const temp = "{expiresAt:2999-01-01T00:00:00.000Z,name:temp,queues:[orders],scopes:[read]}"
	r.wantLines(
		"queues_list,status:401,refusedKey:expired,key:former",
		"queues_list,status:401,refusedKey:unknown",
		"messages_search,status:200,key:support,queue:orders,shown:[3-2]",
		"inspect,status:200,key:support,queue:orders,messageId:3-2",
		"wait,status:200,key:support,shown:[3-1]",
		"inspect,status:403,key:support,outsideLimit:payroll",
		"preview,status:200,keyLine:5,queue:payroll,messageId:4-1",
		"queue_update,status:200,key:ops,queue:orders,before:{retentionSeconds:0},after:{retentionSeconds:60}",
		"discard,status:204,key:ops,queue:orders,messageId:3-2",
		"key_put,status:201,key:ops,scopes:read,spools:*,after:"+temp,
		"key_delete,status:204,key:ops,before:"+temp,
		"queues_list,status:401,refusedKey:revoked,key:temp",
	)
}

func TestEveryChangeIsAuditedWithItsSettings(t *testing.T) {
	r := newAuditRig(t)
	const channel = `{"steps":[{"http":{"url":"https://me:private@hooks.example/private?private","headers":{"queue":"private"}}}],"timeout_ms":%d}`
	r.as("ops", "PUT", "/queues/jobs", `{"maxRetries":2}`)
	r.as("ops", "PATCH", "/queues/missing", `{"maxRetries":2}`)
	r.as("ops", "PUT", "/topics/t", `{"dedupWindowSeconds":9}`)
	r.as("ops", "PUT", "/topics/t", `{"dedupWindowSeconds":9}`)
	r.as("ops", "PATCH", "/topics/t", `{"dedupWindowSeconds":10}`)
	r.as("ops", "PUT", "/topics/t/subscriptions/jobs", `{}`)
	r.as("ops", "PUT", "/topics/t/subscriptions/jobs", `{"filter":{"a":[1]}}`)
	r.as("ops", "PATCH", "", `{"maxQueues":9}`)
	r.as("ops", "PUT", "/schedules/s", `{"cron":"@yearly","queue":"jobs","payload":"private 1"}`)
	r.as("ops", "PUT", "/schedules/s", `{"cron":"@daily","queue":"jobs","payload":"private 2","attributes":{"a":"private"}}`)
	r.as("ops", "GET", "/schedules", "")
	r.as("shop", "GET", "/schedules", "")
	r.as("ops", "POST", "/schedules/s/pause", "")
	r.as("ops", "PUT", "/v1/channels/c", fmt.Sprintf(channel, 1000))
	r.as("ops", "PUT", "/v1/channels/c", fmt.Sprintf(channel, 2000))
	r.ok("SetQueueAttributes", `"QueueUrl":"/000000000000/q","Attributes":{"VisibilityTimeout":"7"}`, "X-Amz-Security-Token", "ops-key")
	r.request("ListQueues", "", "X-Amz-Security-Token", "former-key")
	r.wantLines(
		"queue_create,status:201,key:ops,queue:jobs,after:{maxRetries:2}",
		"queue_update,status:404,key:ops,queue:missing",
		"topic_create,status:201,key:ops,topic:t,after:{dedupWindowSeconds:9,requireMatch:false,subscriptions:{}}",
		"topic_create,status:200,key:ops,topic:t",
		"topic_update,status:200,key:ops,topic:t,before:{dedupWindowSeconds:9},after:{dedupWindowSeconds:10}",
		"subscribe,status:201,key:ops,queue:jobs,topic:t,after:{filterOn:attributes,snsEnvelope:false,unordered:false}",
		"subscribe,status:200,key:ops,queue:jobs,topic:t,before:{filter:null},after:{filter:{a:[1]}}",
		"spool_update,status:200,key:ops,before:{maxQueues:0},after:{maxQueues:9}",
		"schedule_put,status:201,key:ops,queue:jobs,document:s,after:{cron:@yearly,missed:latest,paused:false,payloadBase64:(hidden),queue:jobs,timeZone:UTC}",
		"schedule_put,status:200,key:ops,queue:jobs,document:s,before:{attributes:null,cron:@yearly,payloadBase64:(hidden)},after:{attributes:(hidden),cron:@daily,payloadBase64:(hidden)}",
		"schedules_list,status:200,key:ops,shown:[s]",
		"schedules_list,status:403,key:shop",
		"schedule_pause,status:200,key:ops,document:s,shown:[s],before:{paused:false},after:{paused:true}",
		"channel_put,status:200,key:ops,document:c,after:{steps:[{http:{headers:{queue:(hidden)},url:https://hooks.example}}],timeout_ms:1000}",
		"channel_put,status:200,key:ops,document:c,before:{timeout_ms:1000},after:{timeout_ms:2000}",
		"sqs_set_queue_attributes,status:200,key:ops,queue:q,before:{leaseTimeoutSeconds:30},after:{leaseTimeoutSeconds:7}",
		"sqs_list_queues,status:403,refusedKey:expired,key:former",
	)
}

func TestARefusedItemCannotHideARead(t *testing.T) {
	r := newAuditRig(t)
	r.as("all", "PUT", "/queues/orders", `{"resultRetentionSeconds":3600}`)
	sent, _ := r.as("all", "POST", "/queues/orders/send", "x")
	leased, _ := r.as("all", "POST", "/queues/orders/recv", "")
	r.as("all", "POST", "/ack-with-result", "private", headerLease, leased(headerLease))
	for range maxRejectedAudits + 1 {
		r.as("support", "POST", "/wait", `{"items":[{"queue":"payroll","dedupString":"x"},{"id":"`+sent(headerMessageID)+`"}]}`)
	}
	r.wantLines(slices.Repeat([]string{"wait,status:200,key:support,outsideLimit:payroll,shown:[3-1]"}, maxRejectedAudits+1)...)
}

func TestAFloodOfWrongKeysHidesNoOtherLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newAuditRig(t)
		stranger := func(address int) {
			request := newRequest("GET", spoolURL, "", header{"Authorization", fmt.Sprint("Bearer guess-", address)})
			request.RemoteAddr = fmt.Sprintf("10.0.%d.%d:1", address/256, address%256)
			serve(r.Server, request)
		}
		count := func(text string) int { return strings.Count(r.log.String(), text) }
		for range 100 {
			stranger(0)
		}
		stranger(1)
		if first, second := count("10.0.0.0:"), count("10.0.0.1:"); first != maxStrangerAudits || second != 1 {
			t.Errorf("the first address has %d lines, and the second %d", first, second)
		}
		for address := range 500 {
			stranger(address)
		}
		r.as("shop", "GET", "", "")
		if strangers, known := count(`"unknown"`), count(`"key":"shop"`); strangers != maxRejectedAudits || known != 1 || len(r.rejectedAudits.events) > maxRejectedAudits+2 {
			t.Errorf("%d lines of strangers, %d of a known key, and %d counters", strangers, known, len(r.rejectedAudits.events))
		}
		time.Sleep(logWindow) // This is virtual time.
		stranger(0)
		var last struct{ Remote string }
		if lines := strings.Split(strings.TrimSpace(r.log.String()), "\n"); json.Unmarshal([]byte(lines[len(lines)-1]), &last) != nil || last.Remote != "10.0.0.0:1" {
			t.Errorf("the next minute began with %s", lines[len(lines)-1])
		}
	})
}

// The other tests leave out the routine fields, on which the users' log queries depend.
func TestWholeAuditLines(t *testing.T) {
	r := newAuditRig(t)
	setup := r.log.String()
	r.as("shop", "DELETE", "/queues/orders?mode=force", "")
	r.as("ops", "DELETE", "/v1/cluster/nodes/n3", "")
	const remote = `"remote":"192.0.2.1:1234",`
	want := []string{
		`"operation":"queue_delete","status":403,"outcome":"forbidden",` + remote + `"key":"shop"}`,
		`"operation":"cluster_remove","status":204,"outcome":"ok",` + remote + `"key":"ops","member":"n3"}`,
	}
	lines := strings.Split(strings.TrimSpace(strings.TrimPrefix(r.log.String(), setup)), "\n")
	if !slices.EqualFunc(lines, want, strings.HasSuffix) {
		t.Errorf("the audit log has\n%s\nwant\n%s", r.log.String(), strings.Join(want, "\n"))
	}
}
