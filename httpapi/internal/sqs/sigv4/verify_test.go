package sigv4

import (
	"crypto/sha256"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"
)

// botocore signed these two requests, with the id AKID and the secret "secret".
const (
	signedBody    = `{"a":1}`
	authorization = "AWS4-HMAC-SHA256 Credential=AKID/20261225/eu-west-1/sqs/aws4_request, SignedHeaders=host;x-amz-date;x-amz-target;x-spaces, " +
		"Signature=f02e97b9f9e8ad296e149cd98379fabe8de8971dc7aa66d1f7e70e64f7f26a80"
	presignedQuery = "Action=ListQueues&QueueNamePrefix=%C3%A9%20%2B%2A~&X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=AKID%2F20261225%2Feu-west-1%2Fsqs%2Faws4_request" +
		"&X-Amz-Date=20261225T215132Z&X-Amz-Expires=3600&X-Amz-SignedHeaders=host&X-Amz-Signature=94c5e16aeecf347b1d0faca98fc54f5912e295ba62afbb3270ab2067519820bc"
)

var signedAt = time.Date(2026, 12, 25, 21, 51, 32, 0, time.UTC)

func signed() *http.Request {
	r := httptest.NewRequest(http.MethodPost, "http://sqs.test:9324/a%3Ab/q.fifo?b=2&a=x%20y&a=1", nil)
	r.Header = http.Header{"X-Amz-Target": {"AmazonSQS.SendMessage"}, "X-Spaces": {" a   b "}, headerDate: {"20261225T215132Z"}, "Authorization": {authorization}}
	return r
}

func presigned(query string) *http.Request {
	return &http.Request{Method: http.MethodGet, Host: "sqs.test:9324", URL: &url.URL{Path: "/", RawQuery: query}, Header: http.Header{}}
}

func verify(r *http.Request, body string, secret *Secret, now time.Time) error {
	claim, err := Parse(r)
	if err == nil {
		err = claim.Check(r, now)
	}
	if err == nil {
		err = claim.Verify(r, []byte(body), secret)
	}
	return err
}

func TestEveryPartOfARequestIsSigned(t *testing.T) {
	secret := NewSecret("secret")
	replace := func(old, with string) func(*http.Request) {
		return func(r *http.Request) { r.Header.Set("Authorization", strings.Replace(authorization, old, with, 1)) }
	}
	for want, changes := range map[string][]func(*http.Request){
		"does not match": {
			func(r *http.Request) { r.Method = http.MethodGet },
			func(r *http.Request) { r.Host = "sqs.test" },
			func(r *http.Request) { r.URL.RawPath = "" },
			func(r *http.Request) { r.URL.RawQuery += "&c" },
			func(r *http.Request) { r.Header.Set("X-Amz-Target", "AmazonSQS.PurgeQueue") },
			func(r *http.Request) { r.Header.Add("X-Spaces", "c") },
			func(r *http.Request) { r.Header.Set(headerDate, "20261225T215133Z") },
			replace("eu-west-1", "eu-west-2"), replace("=f0", "=f1"), replace("=f0", "=zz"), replace("=f0", "=f000"),
		},
		"must cover":      {replace("host;", ""), replace("x-amz-date;", ""), replace("x-amz-target;", "")},
		"sorted list":     {replace("host;", "host;host;"), replace("host;", "Host;")},
		"service sqs":     {replace("/sqs/", "/s3/")},
		"date in the":     {replace("20261225", "20261224")},
		"algorithm":       {replace("AWS4-HMAC-SHA256", "Bearer")},
		"ID/DATE":         {replace("/eu-west-1", "")},
		"needs":           {func(r *http.Request) { r.Header.Del(headerDate) }},
		"more than one":   {func(r *http.Request) { r.Header.Add("Authorization", authorization) }},
		"not signed":      {func(r *http.Request) { r.Header.Del("Authorization") }},
		"not the SHA-256": {func(r *http.Request) { r.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD") }},
	} {
		for i, change := range changes {
			r := signed()
			if err := verify(r, signedBody, secret, signedAt); err != nil {
				t.Fatalf("the unchanged request: %v", err)
			}
			change(r)
			if err := verify(r, signedBody, secret, signedAt); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s, change %d: %v", want, i, err)
			}
		}
	}
	if verify(signed(), signedBody+" ", secret, signedAt) == nil || verify(signed(), signedBody, NewSecret("other"), signedAt) == nil {
		t.Error("another body or secret was accepted")
	}
}

func TestLifetimes(t *testing.T) {
	secret := NewSecret("secret")
	for age, want := range map[time.Duration][2]bool{
		-maxSkew - time.Second: {false, false}, -maxSkew: {true, true}, maxSkew: {true, true},
		maxSkew + time.Second: {false, true}, time.Hour: {false, true}, time.Hour + time.Second: {false, false},
	} {
		now := signedAt.Add(age)
		if got := [2]bool{verify(signed(), signedBody, secret, now) == nil, verify(presigned(presignedQuery), "", secret, now) == nil}; got != want {
			t.Errorf("after %v, the header and the URL are valid: %v", age, got)
		}
	}
	unlimited := presigned(strings.Replace(presignedQuery, "&X-Amz-Expires=3600", "", 1))
	claim, err := Parse(unlimited)
	if err != nil || claim.Check(unlimited, signedAt.Add(maxSkew)) != nil || claim.Check(unlimited, signedAt.Add(maxSkew+time.Second)) == nil {
		t.Errorf("a URL without a lifetime does not last exactly 15 minutes (%v)", err)
	}
	tooLong := presigned(strings.Replace(presignedQuery, "3600", "604801", 1))
	if err := verify(tooLong, "", secret, signedAt); err == nil || !strings.Contains(err.Error(), "X-Amz-Expires") {
		t.Errorf("a URL for more than a week: %v", err)
	}
}

// TestDerivationIsStable pins the AWS credentials that are derived from an API key, because a change would
// invalidate all issued credentials.
func TestDerivationIsStable(t *testing.T) {
	master, digest := []byte("master"), sha256.Sum256([]byte("key"))
	if id, secret := DeriveID(master, digest), DeriveSecret(master, digest); id != "NV5QVWYCCZSX7GEYYYV4MS2O" || secret != "jZKZAP0mxQq9xni5-gcRtvhDCKiCcZ34hZKJsW-lYIw" || !ValidID(id) {
		t.Errorf("derived %s and %s", id, secret)
	}
}

// FuzzVerify checks that no header or query is accepted without the secret.
func FuzzVerify(f *testing.F) {
	f.Add(authorization, "20261225T215132Z", "a=%zz&&b")
	f.Add("", "", presignedQuery)
	f.Add("AWS4-HMAC-SHA256 Credential=////,SignedHeaders=;,Signature=0", "2", "")
	secret := NewSecret("another secret")
	f.Fuzz(func(t *testing.T, header, date, query string) {
		r := presigned(query)
		if header != "" {
			r.Header = http.Header{"Authorization": {header}, headerDate: {date}}
		}
		if verify(r, "", secret, signedAt) == nil {
			t.Fatal("accepted")
		}
	})
}
