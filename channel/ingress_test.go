package channel_test

import (
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/channel"
)

func TestDeadLettersHaveATopicOfTheirOwn(t *testing.T) {
	long := strings.Repeat("x", 242)
	for _, c := range []struct{ configured, topic, want string }{
		{"", "orders", "orders.dead-letter"},
		{"failed", "orders", "failed"},
		{"orders", "orders", "orders.dead-letter"},
		{"", long, long[5:] + ".dead-letter"},
	} {
		k := channel.KafkaIngress{DeadLetter: c.configured}
		if got := k.DeadLetterOf(c.topic); got != c.want {
			t.Errorf("%q for the topic %q, want %q", got, c.topic, c.want)
		}
	}
}

func TestKafkaOptionsAreChecked(t *testing.T) {
	const oauth = `"sasl": {"mechanism": "OAUTHBEARER", "username": "u", "password": "${SPOOLRAFT_SECRET_K}", "token_url": "https://idp/token", `
	for settings, wrong := range map[string]string{
		`"fail_on_no_response": true`:                        "",
		`"key_as_group": true`:                               "",
		oauth + `"audience": "kafka"}`:                       "",
		oauth + `"token_ca": "${SPOOLRAFT_SECRET_CA}"}`:      "",
		oauth + `"extensions": {"logicalCluster": "lkc-1"}}`: "",
		oauth + `"token_ca": "-----BEGIN"}`:                  "sasl.token_ca",
		oauth + `"extensions": {"auth": "x"}}`:               "extensions.auth",
		oauth + `"extensions": {"a=b": "x"}}`:                "letters only",
		oauth + `"extensions": {"a": "x\u0001y"}}`:           "extensions.a",
		`"sasl": {"mechanism": "PLAIN", "username": "u", "password": "${SPOOLRAFT_SECRET_K}", "audience": "kafka"}`: "only with OAUTHBEARER",
	} {
		c, err := channel.Parse([]byte(`{"steps": [{"enqueue": {"queue": "q"}}], "ingress": {"kafka": {"brokers": ["k:1"], "topic": "t", "group": "g", ` + settings + `}}}`))
		if wrong == "" && err != nil || wrong != "" && (err == nil || !strings.Contains(err.Error(), wrong)) {
			t.Errorf("%s gives %+v and the error %v", settings, c, err)
		}
	}
}
