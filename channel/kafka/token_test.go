package kafka

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"

	"github.com/spoolraft/spoolraft/channel"
)

// issuer is a token endpoint that returns the tokens 1, 2, 3 and so on. Each request takes a
// second.
type issuer struct {
	response string // a format string with a verb for the token's number
	asked    int    // unguarded, so that the race detector reports concurrent requests
}

func (i *issuer) RoundTrip(*http.Request) (*http.Response, error) {
	i.asked++
	time.Sleep(time.Second)
	if i.response == "" {
		return nil, errors.New("refused")
	}
	return &http.Response{StatusCode: 200, Body: io.NopCloser(strings.NewReader(fmt.Sprintf(i.response, i.asked)))}, nil
}

func TestConnectionsShareATokenWhileItLasts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		from := &issuer{}
		all := newTokens(&channel.KafkaSASL{TokenURL: "http://tokens/"}, "p", &http.Client{Transport: from})
		get := func(want string) {
			t.Helper()
			if got, err := all.get(t.Context()); got.Token != want || (err != nil) != (want == "") {
				t.Errorf("got %q and %v, want %q", got.Token, err, want)
			}
		}
		get("")
		from.response = `{"access_token": "%d", "expires_in": "3600"}`
		get("") // the client does not ask a failed endpoint again immediately
		time.Sleep(rejectedPause)
		var connections sync.WaitGroup
		for range 10 {
			connections.Go(func() { get("2") })
		}
		connections.Wait()
		time.Sleep(3600*time.Second - tokenMargin - 2*time.Second)
		get("2")
		time.Sleep(2 * time.Second)
		from.response = `{"access_token": "%d"}`
		get("3")
		get("4") // tokens without a known lifetime are not reused
	})
}

func TestARejectedTokenIsReplacedAfterAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := newTokens(&channel.KafkaSASL{TokenURL: "http://tokens/"}, "p", &http.Client{Transport: &issuer{response: `{"access_token": "%d", "expires_in": 3600}`}})
		var got []string
		for _, failure := range []error{nil, kerr.SaslAuthenticationFailed, nil, io.EOF} {
			all.OnBrokerConnect(kgo.BrokerMetadata{}, 0, nil, failure)
			auth, _ := all.get(t.Context())
			got = append(got, auth.Token)
			time.Sleep(rejectedPause / 2)
		}
		if want := "1 1 2 2"; strings.Join(got, " ") != want {
			t.Errorf("the tokens are %s, want %s", got, want)
		}
	})
}

func TestATokenEndpointsErrorIsShownWithoutTheSecret(t *testing.T) {
	from := &issuer{response: `{"error": "invalid_client", "error_description": "%d: s3cret is wrong"}`}
	synctest.Test(t, func(t *testing.T) {
		_, err := newTokens(&channel.KafkaSASL{TokenURL: "http://tokens/"}, "s3cret", &http.Client{Transport: from}).get(t.Context())
		if err == nil || !strings.Contains(err.Error(), `"invalid_client: 1: [secret] is wrong"`) {
			t.Errorf("the error is %v", err)
		}
	})
}

func TestExtensionsGoWithTheToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sasl := &channel.KafkaSASL{TokenURL: "http://tokens/", OAuth: &channel.KafkaOAuth{Extensions: map[string]string{"logicalCluster": "lkc-1"}}}
		all := newTokens(sasl, "p", &http.Client{Transport: &issuer{response: `{"access_token": "%d"}`}})
		_, sent, err := oauth.Oauth(all.get).Authenticate(t.Context(), "")
		if want := "n,,\x01auth=Bearer 1\x01logicalCluster=lkc-1\x01\x01"; string(sent) != want {
			t.Errorf("sent %q (%v), want %q", sent, err, want)
		}
	})
}
