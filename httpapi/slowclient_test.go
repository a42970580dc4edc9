package httpapi

import (
	"io"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

// slowClient is a connection with deadlines that carries 4 KB per second of virtual time.
type slowClient struct {
	*httptest.ResponseRecorder
	body            io.Reader
	readBy, writeBy time.Time
}

func (c *slowClient) SetReadDeadline(t time.Time) error  { c.readBy = t; return nil }
func (c *slowClient) SetWriteDeadline(t time.Time) error { c.writeBy = t; return nil }
func (c *slowClient) Read(p []byte) (int, error)         { return slowly(c.body.Read, p, c.readBy) }

func (c *slowClient) Write(p []byte) (int, error) {
	return slowly(c.ResponseRecorder.Write, p, c.writeBy)
}

func slowly(move func([]byte) (int, error), p []byte, deadline time.Time) (int, error) {
	if time.Sleep(time.Duration(len(p)) * time.Second / 4000); time.Now().After(deadline) {
		return 0, os.ErrDeadlineExceeded
	}
	return move(p)
}

func TestTransfersLastWhileTheyMakeProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		payload := strings.Repeat("x", defaultMaxPayloadBytes)
		s := newTestServer(t, &fakeBroker{result: fsm.Result{Payload: payload}})
		serve := func(route, body string) *slowClient {
			r := newRequest("POST", testQueue+route, body, nil)
			c := &slowClient{ResponseRecorder: httptest.NewRecorder(), body: r.Body, writeBy: time.Now().Add(writeTimeout)}
			r.Body = io.NopCloser(c)
			s.ServeHTTP(c, r)
			return c
		}
		if c := serve("/send", payload); c.Code != 201 || time.Now().After(c.writeBy) {
			t.Errorf("the upload got %d, with %v left to write that", c.Code, time.Until(c.writeBy))
		}
		if c := serve("/recv", ""); c.Body.Len() != len(payload) {
			t.Errorf("the download ended after %d bytes", c.Body.Len())
		}
	})
}

func TestAReceiveCanBeRepeatedWithoutPayloads(t *testing.T) {
	s, _ := newDeliveryServer(t, "")
	wantStatus(t, do(s, "POST", testQueue+"/send", "bulky", headerAttributes, `{"a":"bulky"}`), 201)
	lease := do(s, "POST", testQueue+"/recv?receiveKey=k", "").Header().Get(headerLease)
	w := do(s, "POST", batchReceiveURL+"?max=1&receiveKey=k&leasesOnly=true", "")
	if body := w.Body.String(); w.Header().Get(headerLeaseRemaining) == "" || !strings.Contains(body, lease) || strings.Contains(body, "bulky") {
		t.Errorf("%v %s", w.Header(), body)
	}
}
