package httpapi

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/httpapi/internal/apikey"
	"github.com/spoolraft/spoolraft/internal/schedule"
)

const (
	testSchedule = spoolURL + "/schedules/nightly"
	nightlyBody  = `{"cron":"30 2 * * *","queue":"orders","payload":"secret","attributes":{"a":"secret"}}`
)

func TestScheduleLifecycle(t *testing.T) {
	s, _ := newDeliveryServer(t, "")
	wantStatus(t, do(s, "PUT", testSchedule, nightlyBody), 201)
	wantStatus(t, do(s, "POST", testSchedule+"/pause", ""), 200)
	w := do(s, "PUT", testSchedule, nightlyBody)
	if got := decode[scheduleJSON](t, w); w.Code != 200 || got.State != "paused" || len(got.NextTicks) != 0 {
		t.Errorf("declared again: %d %s", w.Code, w.Body)
	}
	got := decode[scheduleJSON](t, do(s, "POST", testSchedule+"/resume", ""))
	if got.State != "active" || got.Text != "secret" || got.TimeZone != "UTC" || len(got.NextTicks) != 3 || !strings.Contains(got.NextTicks[2], "T02:30:00") {
		t.Errorf("resumed: %+v", got)
	}
	wantStatus(t, do(s, "DELETE", testSchedule, ""), 204)
	for method, path := range map[string]string{"GET": testSchedule, "DELETE": testSchedule, "POST": testSchedule + "/pause"} {
		wantProblem(t, do(s, method, path, ""), 404, "schedule_not_found")
	}
}

func TestSchedulesBelongToTheirSpool(t *testing.T) {
	s, _ := newDeliveryServer(t, "")
	const other = "/v1/spools/other"
	lists := func(target, want string) {
		t.Helper()
		got, names := decode[page[scheduleJSON]](t, do(s, "GET", target, "")), ""
		for _, item := range got.Items {
			names += item.Name
		}
		if names+">"+got.Next != want {
			t.Errorf("%s: got %s>%s, want %s", target, names, got.Next, want)
		}
	}
	wantStatus(t, do(s, "PUT", other, ""), 201)
	for _, path := range []string{spoolURL + "/schedules/b", spoolURL + "/schedules/a", other + "/schedules/a"} {
		wantStatus(t, do(s, "PUT", path, nightlyBody), 201)
	}
	lists(spoolURL+"/schedules?limit=1", "a>a")
	lists(spoolURL+"/schedules?limit=1&after=a", "b>")
	lists(other+"/schedules?limit=1", "a>")
	wantStatus(t, do(s, "DELETE", other, ""), 204)
	wantStatus(t, do(s, "PUT", other, ""), 201)
	lists(other+"/schedules", ">")
	lists(spoolURL+"/schedules", "ab>")
}

func TestTheScopeReadHidesAScheduledMessage(t *testing.T) {
	s, _ := newDeliveryServer(t, "")
	wantStatus(t, do(s, "PUT", testSchedule, nightlyBody), 201)
	s.anyKey, s.keys = false, apikey.NewStore(&fakeBroker{}, parseTestKeys(t), nil)
	for _, path := range []string{testSchedule, spoolURL + "/schedules"} {
		for key, want := range map[string]int{"read-key": 0, "admin-key": 2} {
			if w := do(s, "GET", path, "", "Authorization", "Bearer "+key); w.Code != 200 || strings.Count(w.Body.String(), "secret") != want {
				t.Errorf("%s: %d %s", key, w.Code, w.Body)
			}
		}
	}
}

func TestMistakesInSchedules(t *testing.T) {
	s, _ := newDeliveryServer(t, "")
	const valid = `"everySeconds":1,"queue":"q",`
	largest := valid + `"payload":"` + strings.Repeat("<", schedule.MaxMessageBytes)
	attributes := valid + `"attributes":{"a":""`
	for i := range 29 {
		attributes += fmt.Sprintf(`,"%d":""`, i)
	}
	for body, want := range map[string]string{
		`"queue":"q"`:                                "cron and everySeconds",
		`"cron":"0 24 * * *","queue":"q"`:            "field cron is invalid: the hour",
		`"cron":"@daily","timeZone":"","queue":"q"`:  "field timeZone must",
		`"everySeconds":0`:                           "field everySeconds",
		`"queue":"a b"`:                              "field queue",
		valid + `"cron":"@daily"`:                    "cron and everySeconds",
		valid + `"topic":"t"`:                        "queue and topic",
		valid + `"timeZone":"UTC"`:                   "only to cron",
		valid + `"missed":"none"`:                    "field missed",
		valid + `"payload":{}`:                       "field payload",
		valid + `"payload":"","payloadBase64":""`:    "only one",
		valid + `"group":"g","tenant":"t t"`:         "field tenant",
		valid + `"attributes":{"":""}`:               "field attributes",
		valid + `"attributes":{"spoolraft.tick":""}`: "sets itself",
		attributes + `,"b":""}`:                      "at most 30",
		largest + `x"`:                               "at most 32768",
	} {
		if got := wantProblem(t, do(s, "PUT", testSchedule, "{"+body+"}"), 400, ""); !strings.Contains(got.Message, want) {
			t.Errorf("%.80s: got %q, want %q", body, got.Message, want)
		}
	}
	longest := spoolURL + "/schedules/" + strings.Repeat("n", 80)
	wantProblem(t, do(s, "PUT", longest+"n", nightlyBody), 400, "")
	wantStatus(t, do(s, "PUT", longest, "{"+largest+`"}`), 201)
	wantStatus(t, do(s, "PUT", longest, "{"+attributes+"}}"), 200)
}
