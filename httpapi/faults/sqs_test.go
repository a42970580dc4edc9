package faults

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/httpapi/internal/sqs"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/wire"
)

func TestEverySQSActionHasAnOperation(t *testing.T) {
	for _, action := range slices.Concat(sqs.Actions, sqs.OtherActions) {
		if operationNamed(action.Native) == nil {
			t.Errorf("%s stands for the unknown operation %s", action.Name, action.Native)
		}
	}
}

func TestRulesMatchSQSRequests(t *testing.T) {
	const send, receive = "Action=SendMessage&QueueUrl=http://h/000000000000/q.fifo&MessageDeduplicationId=d", "Action=ReceiveMessage&QueueUrl=/shop/q"
	for _, test := range []struct {
		rule, body, response string
		want                 [2]int // the statuses of two attempts
	}{
		{`"fault":"503","operation":"send","spool":"default","queue":"q:fifo"`, send, "", [2]int{503, 503}},
		{`"fault":"500","firstOfKey":1`, send, "", [2]int{500, 200}},
		{`"fault":"503","operation":"send_batch"`, send, "", [2]int{200, 200}},
		{`"fault":"503","spool":"shop"`, send, "", [2]int{200, 200}},
		{`"fault":"409"`, send, "", [2]int{200, 200}},
		{`"fault":"500","operation":"receives","spool":"shop","firstOfKey":1`, receive, "<ReceiptHandle>", [2]int{500, 200}},
		{`"fault":"500","operation":"receives"`, receive, "", [2]int{200, 200}},
	} {
		spec, err := parseSpec([]byte("{" + test.rule + "}"))
		if err != nil {
			t.Fatal(err)
		}
		i := New(slog.New(slog.DiscardHandler))
		i.rules = []*rule{newRule(1, spec)}
		handler := i.WrapSQS(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set(wire.HeaderRequestID, "7")
			_, _ = w.Write([]byte(test.response))
		}))
		for _, want := range test.want {
			r, w := httptest.NewRequest(http.MethodPost, "/", strings.NewReader(test.body)), httptest.NewRecorder()
			r.Header.Set(wire.HeaderInvocation, "call")
			handler.ServeHTTP(w, r)
			asSQS := strings.Contains(w.Body.String(), "<Type>Receiver</Type>") && w.Header().Get("X-Amz-Retry-After") != ""
			if w.Code != want || asSQS != (want != 200) || w.Header().Get(wire.HeaderRequestID) == "" {
				t.Errorf("%s: %d %v %s, want %d", test.rule, w.Code, w.Header(), w.Body, want)
			}
		}
	}
}
