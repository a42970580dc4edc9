package server

import (
	"crypto/hmac"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"hash"
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/cluster"
)

func generalSignature(fields string) string {
	return `"signature": {"form": "hmac", "secrets": ["${SPOOLRAFT_SECRET_A}"], ` + fields + `}, `
}

func TestTheGeneralSignatureForm(t *testing.T) {
	_, a := startWithQueues(t)
	for _, c := range []struct {
		header, options, prefix string
		hash                    func() hash.Hash
		encode                  func([]byte) string
	}{
		{"X-Razorpay-Signature", ``, "", sha256.New, hex.EncodeToString},
		{"Typeform-Signature", `, "encoding": "base64", "prefix": "sha256="`, "sha256=", sha256.New, base64.StdEncoding.EncodeToString},
		{"X-Hub-Signature", `, "hash": "sha1", "prefix": "sha1="`, "sha1=", sha1.New, hex.EncodeToString},
		{"x-signature", `, "hash": "sha512", "encoding": "base64"`, "", sha512.New, base64.RawURLEncoding.EncodeToString},
	} {
		a.want(200, adminKey, putHook, "{"+generalSignature(`"header": "`+c.header+`"`+c.options)+keyedByID+into("a")+"}")
		mac := hmac.New(c.hash, []byte("A"))
		mac.Write([]byte("event"))
		signature := c.prefix + c.encode(mac.Sum(nil))
		a.want(401, "", deliverHook, "forged", "Id", c.header, c.header, signature)
		a.want(401, "", deliverHook, "event", "Id", c.header, c.header, c.prefix)
		a.want(401, adminKey, deliverHook, "event", "Id", c.header)
		for range 2 {
			a.want(200, "", deliverHook, "event", "Id", c.header, c.header, signature, "Content-Type", "text/csv")
		}
		headers := strings.ToLower(fmt.Sprint(a.want(200, adminKey, "POST "+inDefault+"/queues/a/recv", "").Header()))
		if strings.Contains(headers, "signature") || !strings.Contains(headers, "csv") || a.take("a") != "" {
			t.Errorf("%s: the event was stored twice, or with the wrong attributes: %s", c.header, headers)
		}
	}
	for config, path := range map[string]string{
		generalSignature(`"hash": "sha1"`):                                     "$.signature.header",
		generalSignature(`"header": "S", "hash": "md5"`):                       "$.signature.hash",
		strings.Replace(generalSignature(`"prefix": ""`), "hmac", "github", 1): "$.signature.prefix",
	} {
		if got := a.want(400, adminKey, putHook, "{"+config+into("a")+"}").Body.String(); !strings.Contains(got, path) {
			t.Errorf("%s got %s", config, got)
		}
	}
}

func TestAnAPIKeyAsABasicPassword(t *testing.T) {
	_, a := startWithQueues(t)
	basic := func(key string) []string {
		return []string{"Id", "1", "Authorization", "Basic " + base64.StdEncoding.EncodeToString([]byte("any:"+key))}
	}
	a.want(200, adminKey, putHook, `{"empty_response": true, `+keyedByID+into("a")+"}")
	if got := a.want(401, "", deliverHook, "x").Header().Values("WWW-Authenticate"); !slices.Equal(got, []string{"Bearer", `Basic realm="spoolraft"`}) {
		t.Errorf("the challenges are %q", got)
	}
	a.want(401, "", deliverHook, "x", basic("wrong")...)
	for range 2 {
		if w := a.want(200, "", deliverHook+"?bodySHA256=1", "x", basic(fileKey)...); w.Body.Len() > 0 {
			t.Errorf("the response is %q", w.Body)
		}
	}
	a.want(409, fileKey, deliverHook, "x", "Id", "1")
	a.want(401, "", "POST "+inDefault+"/queues/a/send", "x", basic(fileKey)...)
	if got := a.take("a"); got != "x" {
		t.Errorf("the queue got %q", got)
	}
}

// beside is a node that has one peer.
type beside struct{ *cluster.Node }

func (*beside) Alone() bool { return false }

func TestAChangeMayNotStopAWorkingChannel(t *testing.T) {
	member, _ := startWithQueues(t)
	a := apiOf(t, member, &beside{Node: member})
	calling := func(name string) string { return `"steps": [{"channel_call": {"channel": "` + name + `"}}]` }
	keysIn := func(name string) string { return `"deduplication": {"header": "Id", "connector": "` + name + `"}, ` }
	const inMemory = `{"type": "cache", "backend": "memory"}`
	server, _ := backend(t)
	a.want(200, adminKey, "PUT /v1/connectors/keys", `{"type": "cache", "backend": "raft"}`)
	a.want(200, adminKey, "PUT /v1/connectors/memory", inMemory)
	a.want(200, adminKey, putHook, "{"+keysIn("keys")+into("a")+"}")
	a.want(200, adminKey, "PUT /v1/channels/outer", "{"+calling("hook")+"}")
	a.want(200, adminKey, "PUT /v1/channels/broken", "{"+into("lost")+"}")
	a.want(201, adminKey, "PUT /v1/spools/stopped", "{}")
	a.want(200, adminKey, "PATCH /v1/spools/stopped", `{"suspended": true}`)
	for n, c := range [][2]string{
		{`"steps": [{"enqueue": {"spool": "stopped", "queue": "a"}}]`, "the spool stopped is suspended"},
		{into("typo"), "the queue typo does not exist"},
		{`"steps": [{"enqueue": {"spool": "typo", "queue": "a"}}]`, "the spool typo does not exist"},
		{`"steps": [{"publish": {"topic": "typo"}}]`, "the topic typo does not exist"},
		{signedWith("TYPO") + into("a"), "SPOOLRAFT_SECRET_TYPO is not set"},
		{`"steps": [{"http": {"url": "` + server + `/${SPOOLRAFT_SECRET_TYPO}"}}]`, "SPOOLRAFT_SECRET_TYPO is not set"},
		{keysIn("typo") + into("a"), "the connector typo does not exist"},
		{keysIn("memory") + into("a"), "several nodes"},
		{calling("typo"), "the channel typo does not exist"},
		{calling("broken"), "the queue lost does not exist"},
		{calling("outer"), "would call itself"},
	} {
		config, cause := "{"+c[0]+"}", c[1]
		if got := a.want(400, adminKey, putHook, config).Body.String(); !strings.Contains(got, cause) {
			t.Errorf("%s got %s", config, got)
		}
		for range 2 { // A new channel may precede its dependencies, and may be changed meanwhile.
			a.want(200, adminKey, fmt.Sprint("PUT /v1/channels/new", n), config)
		}
	}
	a.want(400, adminKey, "PUT /v1/connectors/keys", inMemory)
	a.want(200, adminKey, deliverHook, "x", "Id", "1")
}
