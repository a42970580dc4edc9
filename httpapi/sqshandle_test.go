package httpapi

import (
	"regexp"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// handles sends and receives n messages.
func (r *sqsRig) handles(n int) (handles []string) {
	for range n {
		r.ok("SendMessage", toQueue+`,"MessageBody":"x"`)
		handles = append(handles, r.receiveOne("q", 300).ReceiptHandle)
	}
	return handles
}

func TestReceiptHandlesChangeTheirFormOnlyOnceEveryNodeAcceptsIt(t *testing.T) {
	r := newSQSRigAt(t, fsm.ReceiptHandles-1)
	released := r.handles(90)
	sealer, _ := r.broker.Sealer()
	for _, handle := range released {
		if _, err := sealer.Open(fsm.Lease, handle); err != nil {
			t.Fatalf("a node of an earlier release would reject %q", handle)
		}
	}
	r.upgrade()
	current := r.handles(90)
	for _, handle := range current {
		if !regexp.MustCompile(`^[0-9a-f]{32,76}$`).MatchString(handle) {
			t.Errorf("the handle is %q", handle)
		}
	}
	for i, handle := range append(released, current...) {
		switch i % 3 {
		case 0:
			r.ok("DeleteMessage", toQueue+`,"ReceiptHandle":"`+handle+`"`)
		case 1:
			wantStatus(t, do(r.Server, "POST", spoolURL+"/ack", "", headerLease, handle), 204)
		case 2:
			wantStatus(t, do(r.Server, "POST", batchSettleURL, `{"items":[{"op":"ack","lease":"`+handle+`"}]}`), 200)
		}
	}
	if left := r.stored("q"); left != 0 {
		t.Errorf("%d messages are left", left)
	}
}

func TestADamagedReceiptHandleIsInvalid(t *testing.T) {
	r := newSQSRig(t)
	handle := r.handles(1)[0]
	for _, damaged := range []string{"0", handle[:len(handle)-1], handle[:len(handle)-2], handle + "00", "02" + handle[2:], "0g" + handle[2:], strings.Repeat("0", 2000)} {
		r.want("ReceiptHandleIsInvalid", r.request("DeleteMessage", toQueue+`,"ReceiptHandle":"`+damaged+`"`))
	}
}
