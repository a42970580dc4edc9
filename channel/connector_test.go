package channel_test

import (
	"errors"
	"testing"

	"github.com/spoolraft/spoolraft/channel"
)

func TestConnectors(t *testing.T) {
	t.Setenv("SPOOLRAFT_SECRET_REDIS", "p@ss w/rd")
	t.Setenv("SPOOLRAFT_SECRET_URL", "redis://:p%40ss@h:1/2")
	for _, c := range []struct{ document, path, address string }{
		{`{"type": "cache", "backend": "raft"}`, "", ""},
		{`{"type": "cache", "backend": "redis", "url": "rediss://h:6379/1"}`, "", "rediss://h:6379/1"},
		{`{"type": "cache", "backend": "redis", "url": "redis://u:${SPOOLRAFT_SECRET_REDIS}@h:6379"}`, "", "redis://u:p%40ss%20w%2Frd@h:6379"},
		{`{"type": "cache", "backend": "redis", "url": "${SPOOLRAFT_SECRET_URL}"}`, "", "redis://:p%40ss@h:1/2"},
		{`{"type": "mail", "backend": "raft"}`, "$.type", ""},
		{`{"type": "cache", "backend": "disk"}`, "$.backend", ""},
		{`{"type": "cache"}`, "$.backend", ""},
		{`{"type": "cache", "backend": "memory", "url": "redis://h"}`, "$.url", ""},
		{`{"type": "cache", "backend": "redis"}`, "$.url", ""},
		{`{"type": "cache", "backend": "redis", "url": "http://h"}`, "$.url", ""},
		{`{"type": "cache", "backend": "redis", "url": "redis://:x@h"}`, "$.url", ""},
		{`{"type": "cache", "backend": "redis", "url": "redis://:${HOME}@h"}`, "$.url", ""},
		{`{"type": "cache", "backend": "redis", "url": "redis://:${SPOOLRAFT_SECRET_REDIS}x@h"}`, "$.url", ""},
		{`{"type": "cache", "backend": "redis", "url": "redis://h?password=x"}`, "$.url", ""},
		{`{"type": "cache", "backend": "redis", "url": "redis://:x@h?conn_max_lifetime=${SPOOLRAFT_SECRET_N}s"}`, "$.url", ""},
		{`{"type": "cache", "backend": "redis", "url": "redis://h?typo=1"}`, "$.url", ""},
		{`{"type": "cache", "backend": "redis", "url": "unix:///run/redis.sock"}`, "", "unix:///run/redis.sock"},
		{`{"type": "cache", "backend": "raft", "ttl": 1}`, "$.ttl", ""},
	} {
		got, err := channel.ParseConnector([]byte(c.document))
		var wrong *channel.ConfigError
		if errors.As(err, &wrong) != (c.path != "") || wrong != nil && wrong.Path != c.path {
			t.Errorf("%s gives %v, want path %q", c.document, err, c.path)
			continue
		}
		if err != nil {
			continue
		}
		if address, err := got.Address(); err != nil || address != c.address {
			t.Errorf("%s: address %q, %v", c.document, address, err)
		}
	}
	missing, err := channel.ParseConnector([]byte(`{"type": "cache", "backend": "redis", "url": "${SPOOLRAFT_SECRET_NONE}"}`))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := missing.Address(); err == nil {
		t.Error("a secret that is not there was taken")
	}
}

func FuzzParseConnector(f *testing.F) {
	f.Add([]byte(`{"type": "cache", "backend": "redis", "url": "redis://:${SPOOLRAFT_SECRET_REDIS}@h:6379/0"}`))
	f.Fuzz(func(t *testing.T, document []byte) {
		c, err := channel.ParseConnector(document)
		var wrong *channel.ConfigError
		if (c == nil) != (err != nil) || err != nil && !errors.As(err, &wrong) {
			t.Fatalf("%q gives %+v, %v", document, c, err)
		}
	})
}
