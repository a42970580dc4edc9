package kafka

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/kafkatest"
)

// secret stores a value in an environment variable and returns a reference to it.
func secret(t *testing.T, name, value string) channel.Secret {
	t.Helper()
	t.Setenv(channel.SecretPrefix+name, value)
	return channel.Secret("${" + channel.SecretPrefix + name + "}")
}

func TestNodesUseTLSAndSASL(t *testing.T) {
	kafkatest.Need(t)
	b := kafkatest.Shared(t)
	identity, err := b.CA.Issue("127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	tokens := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if user, password, _ := r.BasicAuth(); user != kafkatest.User || password != kafkatest.Password || r.FormValue("grant_type") != "client_credentials" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		fmt.Fprintf(w, `{"access_token": %q, "token_type": "Bearer"}`, kafkatest.Token())
	}))
	defer tokens.Close()
	encrypted := &channel.KafkaTLS{CA: secret(t, "CA", b.CA.Certificate)}
	known := &channel.KafkaTLS{CA: encrypted.CA, Certificate: secret(t, "CERTIFICATE", identity.Certificate), Key: secret(t, "KEY", identity.Key)}
	password := secret(t, "PASSWORD", kafkatest.Password)
	signed := func(mechanism, tokenURL string) *channel.KafkaSASL {
		return &channel.KafkaSASL{Mechanism: mechanism, Username: kafkatest.User, Password: password, TokenURL: tokenURL}
	}
	for _, c := range []struct {
		name, address string
		tls           *channel.KafkaTLS
		sasl          *channel.KafkaSASL
	}{
		{"certificate", b.TLS, known, nil},
		{"PLAIN", b.SASL, encrypted, signed(channel.SASLPlain, "")},
		{"SCRAM-SHA-256", b.SASL, encrypted, signed(channel.SASLScramSHA256, "")},
		{"SCRAM-SHA-512", b.SASL, encrypted, signed(channel.SASLScramSHA512, "")},
		{"OAUTHBEARER", b.SASL, encrypted, signed(channel.SASLOAuthBearer, tokens.URL)},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newTopic(t, 1, []string{b.Plain})
			w.produce(0, "a")
			w.config.Brokers, w.config.TLS, w.config.SASL = []string{c.address}, c.tls, c.sasl
			got, deliver := bodies()
			w.consume(deliver)
			w.expect(got, "value of a")
		})
	}
	t.Run("a rejected token from an endpoint with its own CA", func(t *testing.T) {
		var issued atomic.Int32
		endpoint := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			token := kafkatest.Token()
			if issued.Add(1) == 1 || r.FormValue("audience") != "kafka" {
				token = "invalid"
			}
			fmt.Fprintf(w, `{"access_token": %q, "expires_in": 3600}`, token)
		}))
		defer endpoint.Close()
		ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: endpoint.Certificate().Raw})
		w := newTopic(t, 1, []string{b.Plain})
		w.produce(0, "a")
		w.config.Brokers, w.config.TLS, w.config.SASL = []string{b.SASL}, encrypted, signed(channel.SASLOAuthBearer, endpoint.URL)
		w.config.SASL.OAuth = &channel.KafkaOAuth{Audience: "kafka", CA: secret(t, "TOKEN_CA", string(ca)), Extensions: map[string]string{"logicalCluster": "lkc-1"}}
		got, deliver := bodies()
		w.consume(deliver)
		await.Until(w, "a delivery", func() bool { return len(got) > 0 })
	})
	t.Run("a wrong password", func(t *testing.T) {
		w := newTopic(t, 1, []string{b.Plain})
		w.config.Brokers, w.config.TLS, w.config.SASL = []string{b.SASL}, encrypted, signed(channel.SASLPlain, "")
		w.config.SASL.Password = secret(t, "WRONG", "wrong")
		_, deliver := bodies()
		i, _ := w.consume(deliver)
		await.Until(w, "a status that says so", func() bool {
			s := i.Status()
			return strings.Contains(s.LastError, "SASL_AUTHENTICATION_FAILED") && s.UnreadPartitions > 0
		})
	})
}

func TestAMissingSecretIsNamed(t *testing.T) {
	_, err := Within(noBudget{})(&channel.KafkaIngress{SASL: &channel.KafkaSASL{Password: "${SPOOLRAFT_SECRET_NONE}"}}, channel.Intake{})
	if err == nil || !strings.Contains(err.Error(), "SPOOLRAFT_SECRET_NONE is not set") {
		t.Errorf("the error is %v", err)
	}
}
