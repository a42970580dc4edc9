package httpapi

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/parts"
)

func withMasters(keys *SQSKeys) func(*Config) {
	keys.Replace([][]byte{[]byte("master")})
	return func(c *Config) { c.SQSKeys = keys }
}

func (r *sqsRig) credentials(key string) (pair sqsCredentialJSON) {
	r.t.Helper()
	w := do(r.Server, "GET", "/v1/key/sqs", "", "Authorization", "Bearer "+key)
	wantStatus(r.t, w, 200)
	if err := json.Unmarshal(w.Body.Bytes(), &pair); err != nil {
		r.t.Fatal(err)
	}
	return pair
}

func signedSend(pair sqsCredentialJSON, at time.Time) *http.Request {
	request := sqsRequest("SendMessage", oneMessage, "X-Amz-Security-Token", "")
	parts.NewSigner(pair.AccessKeyID, pair.SecretAccessKey, at).Sign(request, "{"+oneMessage+"}")
	return request
}

func TestSQSCredentialsFollowTheirSources(t *testing.T) {
	var masters SQSKeys
	r := newSQSRig(t, withKeys(t), withMasters(&masters))
	pair := r.credentials("send-key")
	send := func(code string, pair sqsCredentialJSON) {
		t.Helper()
		r.want(code, r.serve(signedSend(pair, time.Now())))
	}
	send("", pair)
	send("AccessDenied", r.credentials("read-key"))
	send("SignatureDoesNotMatch", sqsCredentialJSON{pair.AccessKeyID, idOf("send-key")})

	masters.Replace([][]byte{[]byte("next"), []byte("master")})
	next := r.credentials("send-key")
	send("", pair)
	masters.Replace([][]byte{[]byte("next")})
	send("InvalidClientTokenId", pair)
	send("", next)

	for file, code := range map[string]string{"send-key blocked": "AccessDenied", "send-key spools=shop": "AccessDenied", "other-key": "InvalidClientTokenId"} {
		if _, err := r.keyFile.Reload(strings.NewReader(file)); err != nil {
			t.Fatal(err)
		}
		body := `"QueueUrl":"/000000000000/q","MessageBody":"x"`
		request := sqsRequest("SendMessage", body, "X-Amz-Security-Token", "")
		parts.NewSigner(next.AccessKeyID, next.SecretAccessKey, time.Now()).Sign(request, "{"+body+"}")
		r.want(code, r.serve(request))
	}
}

// forgetfulBroker simulates a node that lags behind, and has not applied any stored API key yet.
type forgetfulBroker struct{ *localBroker }

func (forgetfulBroker) Documents(fsm.DocumentKind) ([]fsm.DocumentInfo, <-chan struct{}) {
	return nil, nil
}

func TestSQSCredentialsOfANewKeyWorkAtALaggingNode(t *testing.T) {
	r := newSQSRig(t, withKeys(t), withMasters(new(SQSKeys)))
	lagging := &sqsRig{t: t, Server: newTestServer(t, forgetfulBroker{r.broker.localBroker}, withKeys(t), withMasters(new(SQSKeys)), func(c *Config) { c.SQS = &SQSConfig{} })}
	path := "/v1/keys/" + idOf("srk_new")
	wantStatus(t, do(r.Server, "PUT", path, `{"name":"new","scopes":["send"]}`, asAdmin...), 201)
	pair := r.credentials("srk_new")
	lagging.want("", lagging.serve(signedSend(pair, time.Now())))
	wantStatus(t, do(r.Server, "DELETE", path, "", asAdmin...), 204)
	for _, node := range []*sqsRig{r, lagging} {
		node.want("InvalidClientTokenId", node.serve(signedSend(pair, time.Now())))
	}
}

func TestSQSReadsNoBodyWithoutCredentials(t *testing.T) {
	r := newSQSRig(t, withKeys(t), withMasters(new(SQSKeys)))
	for code, request := range map[string]*http.Request{
		"MissingAuthenticationToken": sqsRequest("SendMessage", oneMessage, "X-Amz-Security-Token", ""),
		"IncompleteSignature":        sqsRequest("SendMessage", oneMessage, "X-Amz-Security-Token", "", "Authorization", "Bearer all-key"),
		"InvalidClientTokenId":       sqsRequest("SendMessage", oneMessage, "X-Amz-Security-Token", "wrong"),
		"SignatureDoesNotMatch":      signedSend(r.credentials("all-key"), time.Now().Add(-time.Hour)),
	} {
		request.Body = io.NopCloser(iotest.ErrReader(io.ErrUnexpectedEOF))
		r.want(code, r.serve(request))
	}
}

func TestSQSCredentialsNeedMasterKeys(t *testing.T) {
	r := newSQSRig(t, withKeys(t))
	wantProblem(t, do(r.Server, "GET", "/v1/key/sqs", "", asAdmin...), 404, "sqs_keys_disabled")
	// The second rig accepts any API key, so it issues AWS credentials even without the master key from which
	// they are normally derived. The first rig, r, checks API keys and must reject those credentials.
	r.want("InvalidClientTokenId", r.serve(signedSend(newSQSRig(t).credentials("all-key"), time.Now())))
}

func TestSQSWithAnyKeyRejectsWebPages(t *testing.T) {
	r := newSQSRig(t, func(c *Config) { c.SQS.LocalHost = func(host string) bool { return host == "localhost" } })
	for _, test := range []struct {
		method, host string
		header       http.Header
		status       int
	}{
		{"GET", "localhost", nil, 200},
		{"GET", "localhost", http.Header{"Sec-Fetch-Site": {"none"}}, 200},
		{"POST", "sqs.example.com", nil, 200},
		{"GET", "localhost", http.Header{"Sec-Fetch-Site": {"cross-site"}}, 403},
		{"POST", "localhost", http.Header{"Origin": {"https://example.com"}}, 403},
		{"GET", "rebound.example.com", nil, 403},
		{"HEAD", "localhost", nil, 405},
	} {
		request, w := httptest.NewRequest(test.method, "http://"+test.host+"/?Action=ListQueues", nil), httptest.NewRecorder()
		request.Header = test.header
		if r.SQSHandler().ServeHTTP(w, request); w.Code != test.status {
			t.Errorf("%+v: %d %s", test, w.Code, w.Body)
		}
	}
}

func TestSQSFindsASpoolByItsAccount(t *testing.T) {
	r := newSQSRig(t, withKeys(t))
	if _, err := r.keyFile.Reload(strings.NewReader("all-key\nkey-of-two-spools spools=shop,team\nkey-of-default spools=default")); err != nil {
		t.Fatal(err)
	}
	as := func(key string) []string { return []string{"X-Amz-Security-Token", key} }
	for _, path := range []string{"shop", "shop/queues/dead", "team", "team/queues/dead", "default/queues/dead"} {
		wantStatus(t, do(r.Server, "PUT", "/v1/spools/"+path, "", "Authorization", "Bearer all-key"), 201)
	}
	arn := r.ok("GetQueueAttributes", `"QueueUrl":"/team/dead","AttributeNames":["QueueArn"]`).Attributes["QueueArn"]
	account := strings.Split(arn, ":")[4]
	for _, key := range []string{"all-key", "key-of-two-spools"} {
		if got := r.ok("GetQueueUrl", `"QueueName":"dead","QueueOwnerAWSAccountId":"`+account+`"`, as(key)...).QueueURL; !strings.HasSuffix(got, "/team/dead") {
			t.Errorf("%s got %s", key, got)
		}
		r.ok("SendMessage", sendOf("/"+account+"/dead", "x", ""), as(key)...)
		r.ok("ListMessageMoveTasks", `"SourceArn":"`+arn+`"`, as(key)...)
	}
	if got := r.ok("GetQueueUrl", `"QueueName":"dead"`, as("key-of-two-spools")...).QueueURL; !strings.HasSuffix(got, "/shop/dead") {
		t.Errorf("a key without the default spool got %s", got)
	}

	r.ok("SetQueueAttributes", toQueue+","+policyTo(arnOf("dead"), 1))
	r.want("AccessDenied", r.request("StartMessageMoveTask", `"SourceArn":"`+arn+`"`, as("key-of-default")...))
	r.want("AccessDenied", r.request("StartMessageMoveTask", `"SourceArn":"`+arnOf("dead")+`"`, as("key-of-two-spools")...))
	r.want("InvalidParameterValue", r.request("SetQueueAttributes", toQueue+","+policyTo(arn, 1)))
	r.want("InvalidParameterValue", r.request("SetQueueAttributes", `"QueueUrl":"/team/dead",`+policyTo(arnOf("dead"), 1)))
	r.want("InvalidParameterValue", r.request("StartMessageMoveTask", `"SourceArn":"`+arnOf("dead")+`","DestinationArn":"`+strings.Replace(arn, "dead", "q", 1)+`"`))
	allowed := strings.Replace(arn, "dead", "q", 1)
	r.ok("SetQueueAttributes", urlOf("dead")+`,"Attributes":{"RedriveAllowPolicy":"{\"redrivePermission\":\"byQueue\",\"sourceQueueArns\":[\"`+allowed+`\"]}"}`)
	r.want("InvalidParameterValue", r.request("SetQueueAttributes", toQueue+","+policyTo(arnOf("dead"), 2)))
}

func TestSQSIgnoresAMadeUpAccount(t *testing.T) {
	r := newSQSRig(t, withKeys(t))
	if _, err := r.keyFile.Reload(strings.NewReader("all-key\nkey-of-the-shop-spool spools=shop")); err != nil {
		t.Fatal(err)
	}
	wantStatus(t, do(r.Server, "PUT", "/v1/spools/shop", "", "Authorization", "Bearer all-key"), 201)
	for _, c := range []struct{ key, account, path string }{
		{"key-of-the-shop-spool", "000000000000", "/shop/"},
		{"key-of-the-shop-spool", "123456789012", "/shop/"},
		{"all-key", "123456789012", "/000000000000/"},
		{"all-key", "queue", "/000000000000/"},
	} {
		as := []string{"X-Amz-Security-Token", c.key}
		source, dead := "source-"+c.account, "dead-"+c.account
		prefix := "arn:aws:sqs:us-east-1:" + c.account + ":"
		allow := `{"redrivePermission":"byQueue","sourceQueueArns":["` + prefix + source + `"]}`
		r.ok("CreateQueue", fmt.Sprintf(`"QueueName":%q,"Attributes":{"RedriveAllowPolicy":%q}`, dead, allow), as...)
		for range 2 {
			r.ok("CreateQueue", `"QueueName":"`+source+`",`+policyTo(prefix+dead, 1), as...)
		}
		url := r.ok("GetQueueUrl", `"QueueName":"`+source+`","QueueOwnerAWSAccountId":"`+c.account+`"`, as...).QueueURL
		policy := r.ok("GetQueueAttributes", `"QueueUrl":"`+url+`","AttributeNames":["All"]`, as...).Attributes["RedrivePolicy"]
		if !strings.HasSuffix(url, c.path+source) || !strings.Contains(policy, prefix+dead) {
			t.Errorf("%v: the queue %s has the policy %s", c, url, policy)
		}
		r.ok("StartMessageMoveTask", `"SourceArn":"`+prefix+dead+`","DestinationArn":"`+prefix+source+`"`, as...)
	}
}
