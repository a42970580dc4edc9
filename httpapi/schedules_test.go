package httpapi

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/httpapi/internal/apikey"
	"github.com/spoolraft/spoolraft/httpapi/schedule"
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
		`"queue":"q"`:                               "cron and everySeconds",
		`"cron":"0 24 * * *","queue":"q"`:           "field cron is invalid: the hour",
		`"cron":"@daily","timeZone":"","queue":"q"`: "field timeZone must",
		`"everySeconds":0`:                          "field everySeconds",
		`"queue":"a b"`:                             "field queue",
		valid + `"cron":"@daily"`:                   "cron and everySeconds",
		valid + `"topic":"t"`:                       "queue and topic",
		valid + `"timeZone":"UTC"`:                  "only to cron",
		valid + `"startAt":"2027-03-01T09:00:00"`:   "field startAt",
		valid + `"endAt":"0001-01-01T00:00:00Z"`:    "field endAt",
		valid + `"startAt":"2027-03-01T09:00:00Z","endAt":"2027-03-01T10:00:00+01:00"`: "later than the start",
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

func TestSchedulesAreListedByPrefixAndTenant(t *testing.T) {
	s, _ := newDeliveryServer(t, "")
	wantStatus(t, do(s, "PUT", "/v1/spools/other", ""), 201)
	for name, tenant := range map[string]string{"az": "x", "b": "y", "b-1": "x", "bz": "x", "c": "xy"} {
		for _, spool := range []string{spoolURL, "/v1/spools/other"} {
			wantStatus(t, do(s, "PUT", spool+"/schedules/"+name, `{"cron":"@daily","queue":"q","tenant":"`+tenant+`"}`), 201)
		}
	}
	for query, want := range map[string]string{
		"prefix=b": "b b-1 bz >", "prefix=b&limit=2": "b b-1 >b-1", "prefix=b&after=b-1": "bz >", "prefix=b&after=a": "b b-1 bz >", "prefix=a&after=b": ">",
		"tenant=x": "az b-1 bz >", "tenant=x&limit=1&after=az": "b-1 >b-1", "tenant=x&prefix=b&limit=2": "b-1 bz >", "tenant=z": ">",
	} {
		for _, spool := range []string{spoolURL, "/v1/spools/other"} {
			got, names := decode[page[scheduleJSON]](t, do(s, "GET", spool+"/find-schedules?"+query, "")), ""
			for _, item := range got.Items {
				names += item.Name + " "
			}
			if names+">"+got.Next != want {
				t.Errorf("%s: got %s>%s, want %s", query, names, got.Next, want)
			}
		}
	}
	for _, query := range []string{"", "tenant=", "prefix="} { // An unset variable must not select every schedule.
		wantProblem(t, do(s, "GET", spoolURL+"/find-schedules?"+query, ""), 400, "")
	}
}

func TestASpoolsQuotaOfSchedules(t *testing.T) {
	s, _ := newDeliveryServer(t, "")
	wantStatus(t, do(s, "PUT", testSchedule, nightlyBody), 201)
	if got := decode[spoolJSON](t, do(s, "PATCH", spoolURL, `{"maxSchedules":1}`)); got.MaxSchedules != 1 || got.Usage.Schedules != 1 {
		t.Errorf("the spool is %+v", got)
	}
	if got := wantProblem(t, do(s, "PUT", testSchedule+"2", nightlyBody), 403, "schedule_limit"); !strings.Contains(got.Message, "maxSchedules") {
		t.Errorf("the message is %q", got.Message)
	}
	wantStatus(t, do(s, "PUT", testSchedule, `{"cron":"@daily","queue":"q"}`), 200)
	wantStatus(t, do(s, "DELETE", testSchedule, ""), 204)
	wantStatus(t, do(s, "PUT", testSchedule+"2", nightlyBody), 201)
}
