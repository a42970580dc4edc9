package httpapi

import (
	"slices"
	"strings"
	"testing"
)

func TestEveryKindOfSendTakesAPriority(t *testing.T) {
	s := newTopicServer(t)
	wantStatus(t, do(s, "POST", spoolURL+"/ack-and-send", "", headerLease, leaseOne(t, s, headerPriority, "9"), headerQueue, "orders"), 201)
	wantStatus(t, do(s, "POST", spoolURL+"/ack-and-send", "", headerLease, leaseOne(t, s, headerPriority, "9"), headerQueue, "orders", headerPriority, "1"), 201)
	wantStatus(t, do(s, "POST", testTopic+"/publish", "", headerPriority, "2"), 201)
	want := []uint8{0, 1, 2}
	for _, c := range clients {
		wantStatuses(t, c.send(t, s, "", sentItem{priority: 3}, sentItem{}, sentItem{priority: 4, group: "g"}, sentItem{priority: 5, group: "g"}), 201, 201, 201, 201)
		want = append(want, 3, 0, 4, 5)
	}
	var got []uint8
	listed := listedMessages(t, s, testQueue)
	for _, m := range listed {
		got = append(got, m.Priority)
	}
	if !slices.Equal(got, want) {
		t.Errorf("the priorities are %v, want %v", got, want)
	}
	if got := do(s, "POST", spoolURL+"/inspect", "", headerHandle, listed[1].Handle).Header().Get(headerPriority); got != "1" {
		t.Errorf("inspect shows the priority %q", got)
	}
	if got := do(s, "POST", testQueue+"/recv", "").Header().Get(headerPriority); got != "4" {
		t.Errorf("the first delivery has the priority %q", got)
	}
	if got := do(s, "POST", testQueue+"/recv-batch?max=1", "").Body.String(); !strings.Contains(got, `"priority":3,`) {
		t.Errorf("the second delivery is %s", got)
	}
}

func TestMistakesInAPriorityAreExplained(t *testing.T) {
	const says = "0 to 9"
	s, _ := newDeliveryServer(t, "")
	for _, priority := range []string{"10", "-1", "256", "1.5", `"high"`} {
		single := wantProblem(t, do(s, "POST", testQueue+"/send", "", headerPriority, priority), 400, "")
		scheduled := wantProblem(t, do(s, "PUT", spoolURL+"/schedules/s", `{"everySeconds":60,"queue":"orders","priority":`+priority+`}`), 400, "")
		if !strings.Contains(single.Message, says) || !strings.Contains(scheduled.Message, says) {
			t.Errorf("%s: %q and %q", priority, single.Message, scheduled.Message)
		}
	}
	for _, c := range clients {
		for _, priority := range []int{10, 256, -1} {
			got := c.send(t, s, "", sentItem{priority: priority, group: "g"}, sentItem{group: "g"})
			if wantStatuses(t, got, 400, 409); !strings.Contains(got[0].Message, says) {
				t.Errorf("%d: %q", priority, got[0].Message)
			}
		}
	}
	wantTotals(t, s, 0, 0)
}

func TestSQSConsumersGetThePriorityOrder(t *testing.T) {
	r := newSQSRig(t)
	r.ok("SendMessage", oneMessage)
	wantStatus(t, do(r.Server, "POST", spoolURL+"/queues/q/send", "urgent", headerPriority, "1"), 201)
	if got := r.ok("ReceiveMessage", oneMessage).Messages; len(got) != 1 || got[0].Body != "urgent" {
		t.Errorf("received %+v", got)
	}
}
