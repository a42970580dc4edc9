package httpapi

import (
	"regexp"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/httpapi/internal/receipt"
)

// handles sends and receives n messages.
func (r *sqsRig) handles(n int) (handles []string) {
	for range n {
		r.ok("SendMessage", toQueue+`,"MessageBody":"x"`)
		handles = append(handles, r.receiveOne("q", 300).ReceiptHandle)
	}
	return handles
}

func TestBothAPIsAcceptReceiptHandlesAndLeaseTokens(t *testing.T) {
	r := newSQSRig(t)
	var tokens []string
	for _, handle := range r.handles(90) {
		tokens = append(tokens, receipt.Token(handle))
	}
	handles := r.handles(90)
	for _, handle := range handles {
		if !regexp.MustCompile(`^[0-9a-f]{32,76}$`).MatchString(handle) {
			t.Errorf("the handle is %q", handle)
		}
	}
	for i, handle := range append(tokens, handles...) {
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
