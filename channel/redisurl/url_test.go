package redisurl

import (
	"strings"
	"testing"
	"time"
)

func TestURLsHaveDefaultsAndLimits(t *testing.T) {
	for url, want := range map[string]Endpoint{
		"redis://?pool_size=3": {Address: "localhost:6379", Connections: 3, IdleConnections: 3, IdleTime: 30 * time.Minute},
		"redis://[::1]?pool_size=9&max_active_conns=4&max_idle_conns=2&idle_timeout=-1&max_conn_age=60": {
			Address: "[::1]:6379", Connections: 4, IdleConnections: 2, Lifetime: time.Minute},
		"redis://h:1?pool_size=1&conn_max_idle_time=5s&conn_max_lifetime=1h": {
			Address: "h:1", Connections: 1, IdleConnections: 1, IdleTime: 5 * time.Second, Lifetime: time.Hour},
	} {
		want.Network = "tcp"
		if got, err := Parse(url); err != nil || got != want {
			t.Errorf("%s gives %+v, %v", url, got, err)
		}
	}
	for _, url := range []string{"", "h:6379", "redis:h:6380", "valkey://h", "unix://", "redis://h/x", "redis://h/-1", "redis://h/1/2", "redis://h?db=x",
		"redis://h?typo=1", "redis://h?skip_verify=true", "rediss://h?skip_verify=yes", "redis://h?pool_size=-1", "redis://h?idle_timeout=soon"} {
		if _, err := Parse(url); err == nil {
			t.Errorf("%q gives %v", url, err)
		}
	}
}

func TestAnErrorNamesAnUnknownOptionButNoPartOfAPassword(t *testing.T) {
	for url, named := range map[string]bool{"redis://:p@h?word=1": true, "redis://h?db=1&word": true, "redis://:12?word=1@h": false} {
		_, err := Parse(url)
		if err == nil || strings.Contains(err.Error(), `"word"`) != named {
			t.Errorf("%s gives %v", url, err)
		}
	}
}
