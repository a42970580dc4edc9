package httpapi

import (
	"strings"
	"testing"
	"time"
)

func TestEveryKindOfSendTakesADeliveryTime(t *testing.T) {
	const given, listed = "2027-03-01T09:00:00.0001+01:00", "2027-03-01T08:00:00.001Z"
	s := newTopicServer(t)
	wantStatus(t, do(s, "POST", spoolURL+"/ack-and-send", "", headerLease, leaseOne(t, s), headerQueue, "orders", headerDeliverAt, given), 201)
	wantStatus(t, do(s, "POST", testQueue+"/send", "", headerDeliverAt, given, headerDelay, "0"), 201)
	wantStatus(t, do(s, "POST", testTopic+"/publish", "", headerDeliverAt, given), 201)
	at := time.Date(2027, 3, 1, 8, 0, 0, 1e6, time.UTC)
	for _, c := range clients {
		wantStatuses(t, c.send(t, s, "", sentItem{deliverAt: at}, sentItem{deliverAt: at, group: "g"}, sentItem{deliverAt: at, group: "g"}), 201, 201, 201)
	}
	wantTotals(t, s, uint64(3+3*len(clients)), 1)
	for _, m := range append(listedMessages(t, s, testQueue), listedMessages(t, s, deadQueue)...) {
		if m.State != "delayed" || m.VisibleAt != listed {
			t.Errorf("message %s is %s until %s", m.ID, m.State, m.VisibleAt)
		}
	}
	wantStatus(t, do(s, "POST", testQueue+"/recv?waitSeconds=0", ""), 204)
}

func TestAPastDeliveryTimeMeansNow(t *testing.T) {
	s, _ := newDeliveryServer(t, "")
	for _, past := range []string{"2020-01-01T00:00:00Z", "1970-01-01T00:00:00Z", "0001-01-01T00:00:00Z"} {
		wantStatus(t, do(s, "POST", testQueue+"/send", "", headerDeliverAt, past), 201)
		wantStatus(t, do(s, "POST", testQueue+"/recv?waitSeconds=0", ""), 200)
	}
}

func TestMistakesInADeliveryTimeAreExplained(t *testing.T) {
	s, _ := newDeliveryServer(t, "")
	inTenYears := time.Now().AddDate(10, 0, 0)
	for _, test := range []struct {
		h    header
		says string
	}{
		{header{headerDeliverAt, "2027-03-01T09:00:00"}, "with an offset"},
		{header{headerDeliverAt, "1803891600"}, "RFC 3339"},
		{header{headerDeliverAt, ""}, "RFC 3339"},
		{header{headerDeliverAt, inTenYears.AddDate(0, 0, 3).Format(time.RFC3339)}, "ten years"},
		{header{headerDeliverAt, "1970-01-21T21:04:51.6Z"}, "seconds was probably taken for milliseconds"},
		{header{headerDeliverAt, "2027-03-01T09:00:00Z", headerDelay, "1"}, "both a delay and a delivery time"},
		{header{headerDelay, "3600000"}, "not milliseconds. To wait longer than a week, use " + headerDeliverAt},
	} {
		if p := wantProblem(t, do(s, "POST", testQueue+"/send", "", test.h...), 400, ""); !strings.Contains(p.Message, test.says) {
			t.Errorf("%q: %q does not say %q", test.h, p.Message, test.says)
		}
	}
	for _, c := range clients {
		for says, item := range map[string]sentItem{
			"ten years":     {deliverAt: inTenYears.AddDate(0, 0, 3), group: "g"},
			"1970":          {deliverAt: time.UnixMilli(1803891600), group: "g"},
			"both a delay":  {deliverAt: time.Now().Add(time.Hour), delay: 1, group: "g"},
			"use deliverAt": {delay: 3_600_000, group: "g"},
		} {
			got := c.send(t, s, "", item, sentItem{group: "g"})
			if wantStatuses(t, got, 400, 409); !strings.Contains(got[0].Message, says) {
				t.Errorf("%q does not say %q", got[0].Message, says)
			}
		}
	}
	wantTotals(t, s, 0, 0)
	wantStatus(t, do(s, "POST", testQueue+"/send", "", headerDeliverAt, inTenYears.Format(time.RFC3339)), 201)
}
