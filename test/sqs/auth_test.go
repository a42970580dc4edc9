package sqs

import (
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/spoolraft/spoolraft/test/support/await"
)

func (s *session) submit(r *http.Request) response {
	s.Helper()
	return available(s, func() *http.Request {
		again := r.Clone(s.Context())
		if r.GetBody != nil {
			again.Body, _ = r.GetBody() // It cannot fail for a body in memory.
		}
		return again
	})
}

func TestSignaturesOfUnusualRequestsAreAccepted(t *testing.T) {
	q := connect(t).standard()
	for name, p := range protocols {
		for _, target := range []string{"", "/", "/?b=2&a=%7E%20x&a=%2B&empty=&a-b=1", "/000000000000/" + q.name, "/000000000000/%71" + q.name[1:]} {
			for _, region := range []string{"us-east-1", "local"} {
				r, body := p(t, q.node.sqs+target, "SendMessage", object{"QueueUrl": q.url, "MessageBody": "signed"})
				r.Header["X-Custom"] = []string{"runs   of  spaces", "second value"}
				r.Header.Set("X-Amz-Content-Sha256", hexSHA256(body))
				check(t, v4.NewSigner().SignHTTP(t.Context(), q.credentials, r, hexSHA256(body), "sqs", region, time.Now()))
				if got := q.submit(r); got.status != http.StatusOK {
					t.Errorf("%s at %q in %s: %v", name, target, region, got)
				}
			}
		}
	}
	equal(t, "stored", q.stats().Total, 20)
}

func TestAChangedRequestIsRejected(t *testing.T) {
	s := connect(t)
	q := s.standard()
	replaceBody := func(r *http.Request, body string) {
		r.GetBody = func() (io.ReadCloser, error) {
			return io.NopCloser(strings.NewReader(strings.Replace(body, "signed", "forged", 1))), nil
		}
	}
	changes := map[string]func(r *http.Request, body string){
		"body": replaceBody,
		"body with its old digest": func(r *http.Request, body string) {
			r.Header.Set("X-Amz-Content-Sha256", hexSHA256(body))
			replaceBody(s.sign(r, body), body)
		},
		"unsigned payload": func(r *http.Request, _ string) {
			r.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
			check(t, v4.NewSigner().SignHTTP(t.Context(), s.credentials, r, "UNSIGNED-PAYLOAD", "sqs", region, time.Now()))
		},
		"path":   func(r *http.Request, _ string) { r.URL.Path = "/000000000000/" + q.name },
		"query":  func(r *http.Request, _ string) { r.URL.RawQuery = "DelaySeconds=1" },
		"host":   func(r *http.Request, _ string) { r.Host = "other.test" },
		"header": func(r *http.Request, _ string) { r.Header.Set("X-Custom", "changed") },
		"date": func(r *http.Request, _ string) {
			r.Header.Set("X-Amz-Date", time.Now().UTC().Add(time.Minute).Format("20060102T150405Z"))
		},
		"region": func(r *http.Request, _ string) {
			r.Header.Set("Authorization", strings.Replace(r.Header.Get("Authorization"), region, "eu-west-1", 1))
		},
		"secret": func(r *http.Request, body string) {
			s.as(aws.Credentials{AccessKeyID: s.credentials.AccessKeyID, SecretAccessKey: "wrong"}).sign(r, body)
		},
		"the key's digest as the secret": func(r *http.Request, body string) {
			s.as(aws.Credentials{AccessKeyID: s.credentials.AccessKeyID, SecretAccessKey: keyID(adminKey)}).sign(r, body)
		},
		"service": func(r *http.Request, body string) {
			check(t, v4.NewSigner().SignHTTP(t.Context(), s.credentials, r, hexSHA256(body), "sns", region, time.Now()))
		},
	}
	for name, p := range protocols {
		for what, change := range changes {
			s.run(name+"/"+what, func(s *session) {
				r, body := p(s, s.node.sqs+"/", "SendMessage", object{"QueueUrl": q.url, "MessageBody": "signed"})
				r.Header.Set("X-Custom", "signed")
				change(s.sign(r, body), body)
				s.submit(r).failed(s, name, badSignature)
			})
		}
	}
	equal(t, "stored", q.stats().AddedTotal, 0)

	// In the JSON protocol, only the X-Amz-Target header names the action. A request must be rejected if that
	// header is changed or added after signing.
	for _, signed := range []string{"AmazonSQS.ListQueueTags", ""} {
		r, body := jsonRequest(t, s.node.sqs, "", object{"QueueUrl": q.url})
		r.Header.Del("X-Amz-Target")
		if signed != "" {
			r.Header.Set("X-Amz-Target", signed)
		}
		s.sign(r, body).Header.Set("X-Amz-Target", "AmazonSQS.DeleteQueue")
		if got := s.submit(r); got.status/100 != 4 {
			t.Errorf("DeleteQueue with a signature for %q: %v", signed, got)
		}
	}
	do(t, s.GetQueueUrl, &sqs.GetQueueUrlInput{QueueName: &q.name})
}

func TestUnknownCredentialsAreRejected(t *testing.T) {
	s := connect(t)
	for name, p := range protocols {
		r, _ := p(t, s.node.sqs, "ListQueues", object{})
		if got := s.submit(r); got.status != http.StatusForbidden || !strings.Contains(got.body, "MissingAuthenticationToken") {
			t.Errorf("%s without credentials: %v", name, got)
		}
		for _, unknown := range []aws.Credentials{{AccessKeyID: strings.Repeat("A", 24), SecretAccessKey: "secret"}, token("wrong"), token(keyID(adminKey))} {
			s.as(unknown).call(p, "ListQueues", object{}).failed(t, name, unknownClient)
		}
		s.as(token(blockedKey)).call(p, "ListQueues", object{}).failed(t, name, accessDenied)
		s.as(token(adminKey)).call(p, "ListQueues", object{}).ok(t)
	}
}

func TestTheClientsClockMayBeOffByFifteenMinutes(t *testing.T) {
	s := connect(t)
	for name, p := range protocols {
		for skew, accepted := range map[time.Duration]bool{-10 * time.Minute: true, 14 * time.Minute: true, -16 * time.Minute: false, 20 * time.Minute: false} {
			r, body := p(t, s.node.sqs, "ListQueues", object{"QueueNamePrefix": "none"})
			if got := s.submit(s.signAt(r, body, time.Now().Add(skew))); accepted {
				got.ok(t)
			} else {
				got.failed(t, name, badSignature)
			}
		}
	}
}

// presign returns a URL that sends a message to the queue.
func (q *queue) presign(at time.Time, expires string) string {
	q.Helper()
	r, err := http.NewRequest("GET", *q.url+"?"+form("SendMessage", object{"MessageBody": "pre signed é", "X-Amz-Expires": expires}).Encode(), nil)
	check(q, err)
	signed, _, err := v4.NewSigner().PresignHTTP(q.Context(), q.credentials, r, hexSHA256(""), "sqs", region, at)
	check(q, err)
	return signed
}

func (s *session) get(url string) response {
	s.Helper()
	r, err := http.NewRequest("GET", url, nil)
	check(s, err)
	return s.submit(r)
}

func TestPresignedURLs(t *testing.T) {
	q := connect(t).standard()
	now := time.Now()
	for what, url := range map[string]string{
		"expired":             q.presign(now.Add(-2*time.Minute), "60"),
		"from the future":     q.presign(now.Add(time.Hour), "3600"),
		"valid for too long":  q.presign(now, "604801"),
		"with another body":   strings.Replace(q.presign(now, "3600"), "signed", "forged", 1),
		"with a later expiry": strings.Replace(q.presign(now, "3600"), "Expires=3600", "Expires=7200", 1),
		"with more":           q.presign(now, "3600") + "&DelaySeconds=1",
	} {
		if got := q.get(url); got.status/100 != 4 {
			t.Errorf("a URL %s: %v", what, got)
		}
	}
	equal(t, "stored", q.stats().AddedTotal, 0)
	q.get(q.presign(now, "3600")).ok(t)
	q.get(q.presign(now.Add(-6*24*time.Hour), "604800")).ok(t)
	q.get(q.through(q.as(token(adminKey))).presign(now, "3600")).ok(t)
	q.receive(10, slices.Repeat([]string{"pre signed é"}, 3)...)
}

func TestEachActionNeedsItsScope(t *testing.T) {
	s := connect(t)
	q := s.standard()
	// These parameters include everything that any action requires.
	parameters := batch("a")
	for name, value := range (object{"QueueUrl": q.url, "QueueName": q.name, "MessageBody": "b", "ReceiptHandle": "made-up", "VisibilityTimeout": 1,
		"Attributes": object{"DelaySeconds": "0"}, "Tags": object{"a": "b"}, "TagKeys": list{"a"}, "SourceArn": q.arn(), "TaskHandle": "made-up"}) {
		parameters[name] = value
	}
	readers, receivers := []string{"read", "send", "receive", "send receive"}, []string{"receive", "send receive"}
	setUp := []string{"admin", "send", "receive", "send receive"} // The queue exists, and has the attribute already.
	permitted := map[string][]string{
		"SendMessage": {"send", "send receive"}, "SendMessageBatch": {"send", "send receive"},
		"ReceiveMessage": receivers, "DeleteMessage": receivers, "DeleteMessageBatch": receivers,
		"ChangeMessageVisibility": receivers, "ChangeMessageVisibilityBatch": receivers,
		"PurgeQueue": receivers, "CancelMessageMoveTask": receivers, "StartMessageMoveTask": {"send receive"},
		"GetQueueUrl": readers, "ListQueues": readers, "GetQueueAttributes": readers, "ListQueueTags": readers, "ListDeadLetterSourceQueues": readers,
		"ListMessageMoveTasks": readers,
		"CreateQueue":          setUp, "SetQueueAttributes": setUp, "TagQueue": {"admin"}, "UntagQueue": {"admin"}, "DeleteQueue": {"admin"},
	}
	for _, scopes := range []string{"send", "receive", "send receive", "read", "admin"} {
		key := s.newKey(scopes)
		for _, credentials := range []aws.Credentials{s.pair(key), token(key)} {
			for action, with := range permitted {
				s.create(q.name)
				got := s.as(credentials).call(jsonRequest, action, parameters)
				if !slices.Contains(with, scopes) {
					s.run(action+" with "+scopes, func(s *session) { got.failed(s, "json", accessDenied) })
				} else if got.status == http.StatusForbidden {
					t.Errorf("%s with %s: %v", action, scopes, got)
				}
			}
		}
	}
}

func TestAKeyReachesOnlyItsSpools(t *testing.T) {
	admin := connect(t)
	a, _ := admin.inNewSpool("")
	b, _ := admin.inNewSpool("")
	mine, theirs, inDefault := a.create("orders"), b.create("orders"), admin.standard()
	equal(t, "URL", *mine.url, a.node.sqs+"/"+a.spool+"/orders")
	if arn := *mine.arn(); !regexp.MustCompile(`^arn:aws:sqs:us-east-1:\d{12}:orders$`).MatchString(arn) || arn == *theirs.arn() {
		t.Errorf("the ARNs are %s and %s", arn, *theirs.arn())
	}
	equal(t, "queues", do(t, a.ListQueues, &sqs.ListQueuesInput{}).QueueUrls, []string{*mine.url})
	theirs.send("theirs")
	held := theirs.receive(1, "theirs")[0]
	for _, other := range []*queue{theirs, inDefault} {
		for _, action := range []string{"SendMessage", "ReceiveMessage", "DeleteMessage", "GetQueueAttributes", "PurgeQueue", "DeleteQueue"} {
			parameters := object{"MessageBody": "b", "ReceiptHandle": held.ReceiptHandle}
			a.callAt(*other.url, queryRequest, action, parameters).failed(t, "query", accessDenied)
			parameters["QueueUrl"] = other.url
			a.callAt(*mine.url, jsonRequest, action, parameters).failed(t, "json", accessDenied)
		}
	}
	refused(t, invalidHandle, a.DeleteMessage, mine.deleteInput(held))

	// A client must not be able to use the ARN of a queue in another spool.
	dead := b.create("dead")
	theirs.set("RedrivePolicy", dead.policy(1))
	refused(t, accessDenied, a.StartMessageMoveTask, &sqs.StartMessageMoveTaskInput{SourceArn: dead.arn()})
	refused(t, invalidValue, a.SetQueueAttributes, &sqs.SetQueueAttributesInput{QueueUrl: mine.url, Attributes: pairs("RedrivePolicy", dead.policy(1))})
	theirs.awaitCounts(0, 1, 0)

	mine.through(admin).send("from an unrestricted key")
	mine.receive(1, "from an unrestricted key")
}

func TestRevocationEndsBothKindsOfCredentials(t *testing.T) {
	admin := connect(t)
	key := admin.newKey("receive")
	q, pair := admin.standard(), admin.pair(key)
	polled := make(chan error, 1)
	go func() {
		for {
			if _, err := admin.as(pair).ReceiveMessage(t.Context(), q.receiveInput(1, 2)); err != nil {
				polled <- err
				return
			}
		}
	}()
	await.Until(t, "the long poll to wait", func() bool { return q.stats().WaitingReceives > 0 })
	admin.node.v1(t, "DELETE", "/v1/keys/"+keyID(key), "")
	for _, n := range admin.cluster.nodes {
		admin.at(n).as(pair).awaitStatus(http.StatusForbidden)
		admin.at(n).as(token(key)).awaitStatus(http.StatusForbidden)
	}
	await.Until(t, "the long poll to end", func() bool { return len(polled) > 0 })
	if err := <-polled; !strings.Contains(err.Error(), "StatusCode: 403") {
		t.Errorf("the long poll ended with %v", err)
	}
}

func (s *session) awaitStatus(want int) {
	s.Helper()
	await.UntilState(s.T, s.node.Name+" to respond with "+http.StatusText(want), func() (bool, response) {
		got := s.call(jsonRequest, "ListQueues", object{"QueueNamePrefix": "none"})
		return got.status == want, got
	})
}

func TestAPairFollowsItsKeyInTheKeyFile(t *testing.T) {
	t.Parallel()
	c := ownCluster(t, 1)
	s := c.connect(t, c.nodes[0])
	for line, want := range map[string]apiError{adminKey + " blocked": accessDenied, adminKey + " scopes=admin": accessDenied, blockedKey: unknownClient} {
		c.write(t, "keys", line)
		s.node.Signal(t, syscall.SIGHUP)
		s.awaitStatus(http.StatusForbidden)
		s.call(jsonRequest, "ListQueues", object{}).failed(t, "json", want)
		c.write(t, "keys", adminKey)
		s.node.Signal(t, syscall.SIGHUP)
		s.awaitStatus(http.StatusOK)
	}
}

func TestTheMasterKeyIsRotatedWithoutAPause(t *testing.T) {
	t.Parallel()
	c := ownCluster(t, 3)
	text, err := os.ReadFile(c.path("sqs.keys"))
	check(t, err)
	oldMaster, nextMaster := strings.TrimSpace(string(text)), newMasterKey()
	deploy := func(masters ...string) {
		c.write(t, "sqs.keys", masters...)
		for _, n := range c.nodes {
			n.Signal(t, syscall.SIGHUP)
		}
	}
	old := c.connect(t, c.nodes[0])
	deploy(nextMaster, oldMaster)
	await.Until(t, "a new pair", func() bool { return old.pair(adminKey) != old.credentials })
	next := c.connect(t, c.nodes[0])
	for _, n := range c.nodes {
		next.at(n).awaitStatus(http.StatusOK)
		old.at(n).call(jsonRequest, "ListQueues", object{}).ok(t)
		equal(t, "the pair at "+n.Name, next.at(n).pair(adminKey), next.credentials)
	}
	deploy(nextMaster)
	for _, n := range c.nodes {
		old.at(n).awaitStatus(http.StatusForbidden)
		next.at(n).call(jsonRequest, "ListQueues", object{}).ok(t)
	}
}

func TestNoSecretIsLoggedListedOrStored(t *testing.T) {
	t.Parallel()
	c := ownCluster(t, 3, "--access-log", "--log-level", "debug")
	admin := c.connect(t, c.nodes[0])
	key := admin.newKey(allScopes)
	pair := admin.pair(key)
	equal(t, "the CLI's pair", admin.node.cli(t, key, "key", "sqs"), "AWS_ACCESS_KEY_ID="+pair.AccessKeyID+"\nAWS_SECRET_ACCESS_KEY="+pair.SecretAccessKey)
	master, err := os.ReadFile(c.path("sqs.keys"))
	check(t, err)
	const mistyped = "a-mistyped-key-is-nearly-a-secret"
	secrets := map[string]string{"API key": key, "secret access key": pair.SecretAccessKey, "master key": strings.TrimSpace(string(master)), "mistyped key": mistyped}

	q := admin.as(pair).standard()
	places := map[string]string{}
	for i, credentials := range []aws.Credentials{pair, token(key), token(mistyped), {AccessKeyID: pair.AccessKeyID, SecretAccessKey: mistyped}} {
		as := q.through(q.as(credentials))
		presigned := as.presign(time.Now(), "3600")
		secrets[unique("presigned signature")] = regexp.MustCompile(`Signature=(\w+)`).FindStringSubmatch(presigned)[1]
		places["responses"] += as.get(presigned).body
		for _, action := range []string{"SendMessage", "ReceiveMessage", "GetQueueAttributes", "TagQueue", "Unheard"} {
			places["responses"] += as.at(c.nodes[i%3]).call(jsonRequest, action, object{"QueueUrl": q.url, "MessageBody": "b", "AttributeNames": list{"All"}, "Tags": object{"a": "b"}},
				"Amz-Sdk-Invocation-Id", newInvocationID(), "Amz-Sdk-Request", "attempt=1").body
		}
	}
	for _, path := range []string{"/v1/keys", "/v1/key", "/v1/cluster", "/v1/cluster/backup", "/metrics", q.nativePath(), q.nativePath() + "/messages"} {
		places[path] = admin.node.v1(t, "GET", path, "", "Authorization", "Bearer "+key).body
	}
	for _, n := range c.nodes {
		n.Stop(t)
	}
	check(t, filepath.WalkDir(c.dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() || path == c.path("sqs.keys") {
			return err
		}
		text, err := os.ReadFile(path)
		places[path] = string(text)
		return err
	}))
	if !strings.Contains(places[admin.node.log], "sqs_send_message") || !strings.Contains(places["/v1/cluster/backup"], q.name) {
		t.Error("the log or the backup does not show what the test did")
	}
	for place, text := range places {
		for what, secret := range secrets {
			if strings.Contains(text, secret) {
				t.Errorf("%s contains the %s", place, what)
			}
		}
	}
}
