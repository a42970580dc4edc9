package httpapi

import (
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestRunNow(t *testing.T) {
	s, b := newDeliveryServer(t, "")
	wantStatus(t, do(s, "POST", spoolURL+"/nack", "", headerLease, leaseOne(t, s), headerDelay, "3600"), 204)
	wantStatus(t, do(s, "POST", testQueue+"/send", "", headerDelay, "3600"), 201)

	wantStatus(t, do(s, "PUT", testQueue+"/jobs/now", `{"action":"recover","state":"delayed"}`), 201)
	b.apply(fsm.Command{Op: fsm.OpWork, Spool: fsm.DefaultSpool, Queue: "orders", Count: 100})
	job, listed := decode[jobJSON](t, do(s, "GET", testQueue+"/jobs/now", "")), listedMessages(t, s, testQueue)
	if job.Expected != 2 || job.Done != 1 || job.Skipped != 1 || listed[0].State != "visible" || listed[0].Retries != 1 || listed[1].State != "delayed" {
		t.Errorf("the job is %+v, and the messages are %+v", job, listed)
	}

	for range 2 {
		wantStatus(t, do(s, "POST", spoolURL+"/run-now", "", headerHandle, listed[1].Handle), 204)
	}
	if state := listedMessages(t, s, testQueue)[1].State; state != "visible" {
		t.Errorf("the message is %s", state)
	}
	recv(t, s)
	wantProblem(t, do(s, "POST", spoolURL+"/run-now", "", headerHandle, listedMessages(t, s, testQueue)[0].Handle), 409, "not_delayed")
	if job := decode[jobJSON](t, do(s, "PUT", testQueue+"/jobs/all", `{"action":"recover","state":"delayed","includeLater":true}`)); !job.IncludeLater {
		t.Errorf("the job is %+v", job)
	}
}

func TestMistakesInAJobThatEndsDelays(t *testing.T) {
	s, _ := newDeliveryServer(t, "")
	for _, body := range []string{
		`{"action":"recover","includeLater":true}`,
		`{"action":"discard","state":"delayed","includeLater":true}`,
		`{"action":"recover","state":"delayed","restartRetention":true}`,
		`{"action":"recover","state":"visible"}`,
	} {
		wantProblem(t, do(s, "PUT", testQueue+"/jobs/now", body), 400, "")
	}
}
