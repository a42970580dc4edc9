package httpapi

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/apikey"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/wire"
)

// routesByScopes is the matrix of routes and scopes. A key needs every scope of one of the alternatives.
var routesByScopes = map[string]string{
	"": "features key_get key_sqs sts_get_caller_identity",
	"send": `send send_and_wait send_batch publish publish_batch deliver
		sqs_send_message sqs_send_message_batch sns_publish sns_publish_batch`,
	"receive": `receive receive_batch ack nack release postpone take_back fail discard renew recover run_now settle_batch ack_with_result progress job_put job_stop
		sqs_receive_message sqs_delete_message sqs_delete_message_batch sqs_change_message_visibility sqs_change_message_visibility_batch
		sqs_purge_queue sqs_cancel_message_move_task`,
	"send,receive":              "ack_and_send ack_and_send_batch sqs_start_message_move_task",
	"send or receive":           "cancel",
	"send or receive or peek":   "wait",
	"receive or peek":           "inspect preview",
	"read,peek or read,receive": "messages_search",
	"read": `troubles queue_get queues_list stats history tenants_list messages_list reasons_list messages_find messages_trail jobs_list results_list
		topics_list topic_match`,
	"read or receive":           "job_get",
	"read or admin":             "spool_get topic_get",
	"read or admin or schedule": "schedule_get schedules_list schedules_find",
	"admin or schedule":         "schedule_delete schedule_pause schedule_resume schedule_ticks",
	"read or send or receive": `sqs_get_queue_url sqs_get_queue_attributes sqs_list_queues sqs_list_dead_letter_source_queues sqs_list_queue_tags
		sqs_list_message_move_tasks sns_get_topic_attributes sns_list_topics sns_get_subscription_attributes sns_list_subscriptions
		sns_list_subscriptions_by_topic sns_list_tags_for_resource`,
	"admin or send or receive":    "sqs_create_queue sqs_set_queue_attributes sqs_tag_queue sns_create_topic sns_set_topic_attributes sns_tag_resource",
	"admin or receive":            "sns_subscribe sns_set_subscription_attributes",
	"admin or backup":             "cluster_backup cluster_backup_confirm",
	"admin,send or schedule,send": "schedule_put",
	"admin": `spools_list spool_create spool_update spool_delete queue_create queue_update queue_delete
		spool_losses queue_losses topic_losses channel_losses
		topic_create topic_update topic_delete subscribe unsubscribe
		cluster_overview cluster_remove cluster_transfer cluster_finish_upgrade keys_list key_put key_delete
		channel_put channel_get channel_delete channels_list channel_status channel_replay
		connector_put connector_get connector_delete connectors_list
		sqs_delete_queue sqs_untag_queue sqs_add_permission sqs_remove_permission
		sns_delete_topic sns_unsubscribe sns_untag_resource`,
}

// matrixPermits reports whether the matrix lets a key with these scopes use a route.
func matrixPermits(t *testing.T, route, scopes string) bool {
	t.Helper()
	lacks := func(scope string) bool { return scope != "" && !slices.Contains(strings.Split(scopes, ","), scope) }
	suffices := func(alternative string) bool { return !slices.ContainsFunc(strings.Split(alternative, ","), lacks) }
	for alternatives, routes := range routesByScopes {
		if slices.Contains(strings.Fields(routes), route) {
			return slices.ContainsFunc(strings.Split(alternatives, " or "), suffices)
		}
	}
	t.Fatalf("the matrix lacks the route %s", route)
	return false
}

// everyKey returns a key file with a key for each valid combination of scopes, and those keys by their scopes.
func everyKey(t *testing.T) (*Keys, map[string]string) {
	file := "all-key\n"
	keys := make(map[string]string)
	for scopes := range ScopeSchedule << 1 {
		if scopes&AllScopes != 0 {
			key := fmt.Sprint("key-", uint8(scopes))
			keys[scopes.String()] = key
			file += key + " scopes=" + scopes.String() + "\n"
		}
	}
	parsed, err := ParseKeys(strings.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	return parsed, keys
}

func TestMatrixOfRoutesAndScopes(t *testing.T) {
	file, keys := everyKey(t)
	s := newTestServer(t, &fakeBroker{err: fsm.ErrNotApplied})
	s.anyKey = false
	s.keys = apikey.NewStore(&fakeBroker{}, file, nil)
	for i := range operations {
		op := &operations[i]
		if op.public {
			continue
		}
		for scopes, key := range keys {
			w := do(s, op.method, example(op), "", "Authorization", "Bearer "+key)
			if permitted := w.Code != 403; permitted != matrixPermits(t, op.name, scopes) || w.Code == 401 {
				t.Errorf("%s with %s: %d", op.name, scopes, w.Code)
			}
		}
	}
}

func TestMatrixOfSQSActionsAndScopes(t *testing.T) {
	file, keys := everyKey(t)
	r := newSQSRig(t, func(c *Config) {
		c.AnyKey = false
		c.Keys = file
	})
	for action, op := range r.sqs.operations {
		route := op.name
		for scopes, key := range keys {
			status, body := r.withoutParameters(action, key)
			if permitted := status != 403; permitted != matrixPermits(t, route, scopes) {
				t.Errorf("%s with %s: %d %s", route, scopes, status, body)
			}
		}
	}
}

// withoutParameters sends an action of SQS, SNS or STS that names nothing, and so changes nothing.
func (r *sqsRig) withoutParameters(action *sqs.Action, key string) (status int, body string) {
	if action.Service == wire.SQS {
		response := r.request(action.Name, "", "X-Amz-Security-Token", key)
		return response.status, response.body
	}
	if action.Service == wire.STS {
		w := do(r.SQSHandler(), "GET", "/?Version=2011-06-15&Action="+action.Name, "", "X-Amz-Security-Token", key, "Authorization", "")
		return w.Code, w.Body.String()
	}
	response := r.sns(action.Name, "X-Amz-Security-Token", key)
	return response.status, response.body
}

// TestPeekReadsContentsAndChangesNothing also gives the key a lease that it could not get by itself.
func TestPeekReadsContentsAndChangesNothing(t *testing.T) {
	b := newLocalBroker()
	s := newTestServer(t, b, withKeys(t))
	as := func(key string, h ...string) []string { return append(h, "Authorization", "Bearer "+key) }
	wantStatus(t, do(s, "PUT", "/v1/keys/"+idOf("peek-key"), `{"name":"support","scopes":["peek","read"]}`, asAdmin...), 201)
	wantStatus(t, do(s, "PUT", testQueue, "{}", asAdmin...), 201)
	wantStatus(t, do(s, "PUT", "/v1/spools/default/schedules/s", `{"cron":"@yearly","queue":"orders","payload":"planted"}`, as("all-key")...), 201)
	wantStatus(t, do(s, "POST", testQueue+"/send", "planted", as("send-key")...), 201)
	lease := do(s, "POST", testQueue+"/recv", "", as("recv-key")...).Header().Get(headerLease)
	listing := do(s, "GET", testQueue+"/messages?handle=true", "", as("peek-key")...).Body.String()
	_, rest, _ := strings.Cut(listing, `"handle":"`)
	handle, _, _ := strings.Cut(rest, `"`)

	for _, route := range []string{"inspect", "preview"} {
		w := do(s, "POST", "/v1/spools/default/"+route, "", as("peek-key", headerHandle, handle)...)
		if w.Body.String() != "planted" || strings.Contains(fmt.Sprint(w.Header(), listing), lease) {
			t.Errorf("%s: %d %v %s", route, w.Code, w.Header(), w.Body)
		}
	}
	for _, route := range []string{"take-back", "discard", "recover", "run-now"} {
		wantStatus(t, do(s, "POST", "/v1/spools/default/"+route, "", as("peek-key", headerHandle, handle)...), 403)
	}
	wantStatus(t, do(s, "POST", "/v1/spools/default/ack", "", as("peek-key", headerLease, lease)...), 403)

	for path, hidden := range map[string]string{"/schedules/s": "planted", "/schedules": "planted", "": `"usage"`} {
		for key, shown := range map[string]bool{"peek-key": true, "admin-key": true, "read-key": false} {
			if w := do(s, "GET", "/v1/spools/default"+path, "", as(key)...); w.Code != 200 || strings.Contains(w.Body.String(), hidden) != shown {
				t.Errorf("%s at %q: %d %s", key, path, w.Code, w.Body)
			}
		}
	}
	for path, key := range map[string]string{"/v1/key": "peek-key", "/v1/keys": "admin-key"} {
		if got := do(s, "GET", path, "", as(key)...).Body.String(); !strings.Contains(got, `"scopes":["read"],"extraScopes":["peek"]`) {
			t.Errorf("%s: %s", path, got)
		}
	}
}

func TestPeekNeedsAnotherScope(t *testing.T) {
	if _, err := apikey.ParseRequest(`{"name":"k","scopes":["peek"]}`); err == nil {
		t.Error("the cluster would store the key")
	}
	if _, err := ParseKeys(strings.NewReader("some-key scopes=peek,backup")); err == nil {
		t.Error("the key file was accepted")
	}
}

func TestPeekNeedsBothTheKeyFileAndTheCluster(t *testing.T) {
	s := newTestServer(t, newLocalBroker(), withKeys(t))
	for key, peeks := range map[string]bool{"all-key": true, "read-key": false} {
		wantStatus(t, do(s, "PUT", "/v1/keys/"+idOf(key), `{"name":"`+key+`","scopes":["read","peek"]}`, asAdmin...), 201)
		if got := do(s, "GET", "/v1/key", "", "Authorization", "Bearer "+key).Body.String(); strings.Contains(got, "peek") != peeks {
			t.Errorf("%s may do %s", key, got)
		}
	}
}

func TestAConditionalUpdateRevivesNoKey(t *testing.T) {
	s := newTestServer(t, newLocalBroker(), withKeys(t))
	path := "/v1/keys/" + idOf("srk_mine")
	const terms = `{"name":"shop","scopes":["send"]}`
	ifItExists := append([]string{"If-Match", "*"}, asAdmin...)
	wantProblem(t, do(s, "PUT", path, terms, ifItExists...), 404, "key_not_found")
	wantStatus(t, do(s, "PUT", path, terms, asAdmin...), 201)
	wantStatus(t, do(s, "PUT", path, terms, ifItExists...), 200)
	wantStatus(t, do(s, "DELETE", path, "", asAdmin...), 204)
	wantProblem(t, do(s, "PUT", path, terms, ifItExists...), 404, "key_not_found")
	wantStatus(t, do(s, "GET", "/v1/key", "", "Authorization", "Bearer srk_mine"), 401)
}

func TestTheScopeScheduleStaysInItsSpools(t *testing.T) {
	s := newTestServer(t, newLocalBroker(), withKeys(t))
	asApp := []string{"Authorization", "Bearer app-key"}
	wantStatus(t, do(s, "PUT", "/v1/spools/other", "{}", asAdmin...), 201)
	wantStatus(t, do(s, "PUT", "/v1/keys/"+idOf("app-key"), `{"name":"app","scopes":["schedule"]}`, asAdmin...), 400)
	wantStatus(t, do(s, "PUT", "/v1/keys/"+idOf("app-key"), `{"name":"app","scopes":["schedule","send"],"spools":["default"]}`, asAdmin...), 201)
	if w := do(s, "PUT", testSchedule, nightlyBody, asApp...); w.Code != 201 || !strings.Contains(w.Body.String(), "secret") {
		t.Errorf("in its own spool: %d %s", w.Code, w.Body)
	}
	wantStatus(t, do(s, "PUT", "/v1/spools/other/schedules/s", nightlyBody, asApp...), 403)
	wantStatus(t, do(s, "GET", "/v1/spools/other/find-schedules?tenant=a", "", asApp...), 403)
	wantStatus(t, do(s, "DELETE", testQueue, "", asApp...), 403)
}
