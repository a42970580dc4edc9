package kafka

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"

	"github.com/spoolraft/spoolraft/channel"
)

const (
	// tokenTimeout bounds a token request, which a new connection may have to wait for.
	tokenTimeout = 10 * time.Second
	// tokenMargin is how long before its expiry a token is replaced. For a short-lived token,
	// the margin is a fifth of its lifetime.
	tokenMargin = time.Minute
	// rejectedPause is the minimum time between two token requests while the requests fail or
	// brokers reject the tokens.
	rejectedPause = 5 * time.Second
)

// tokens supplies the OAUTHBEARER tokens for a channel's Kafka connections. All connections share one
// token, until shortly before it expires or until a broker rejects it.
type tokens struct {
	sasl     *channel.KafkaSASL
	oauth    channel.KafkaOAuth
	password string
	client   *http.Client
	rejected atomic.Bool

	turn         turns // guards the fields below, and is held during a request
	token        string
	failure      error // the error of the last request
	asked, until time.Time
}

func newTokens(s *channel.KafkaSASL, password string, client *http.Client) *tokens {
	t := &tokens{sasl: s, password: password, client: client, turn: newTurns(1)}
	if s.OAuth != nil {
		t.oauth = *s.OAuth
	}
	return t
}

func (t *tokens) get(ctx context.Context) (oauth.Auth, error) {
	if !t.turn.take(ctx) {
		return oauth.Auth{}, ctx.Err()
	}
	defer t.turn.give()
	if t.failure != nil && time.Since(t.asked) < rejectedPause {
		return oauth.Auth{}, t.failure
	}
	if now := time.Now(); !now.Before(t.until) || t.rejected.Load() && now.Sub(t.asked) >= rejectedPause {
		token, lasts, err := t.ask(ctx)
		if err != nil {
			if ctx.Err() == nil { // do not cache the error of a canceled request, because other connections would fail with it
				t.failure, t.asked = err, time.Now()
			}
			return oauth.Auth{}, err
		}
		t.token, t.failure, t.asked, t.until = token, nil, now, now.Add(lasts-min(lasts/5, tokenMargin))
		t.rejected.Store(false)
	}
	return oauth.Auth{Token: t.token, Extensions: t.oauth.Extensions}, nil
}

// OnBrokerConnect implements [kgo.HookBrokerConnect]. It drops a token that a broker rejected.
func (t *tokens) OnBrokerConnect(_ kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	if errors.Is(err, kerr.SaslAuthenticationFailed) {
		t.rejected.Store(true)
	}
}

// ask requests a token with the client credentials grant of RFC 6749, section 4.4. If the response gives
// no lifetime, ask returns a lifetime of 0, so the token is used only once.
func (t *tokens) ask(ctx context.Context) (token string, lasts time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, tokenTimeout)
	defer cancel()
	form := url.Values{"grant_type": {"client_credentials"}}
	if t.sasl.Scope != "" {
		form.Set("scope", t.sasl.Scope)
	}
	if t.oauth.Audience != "" {
		form.Set("audience", t.oauth.Audience)
	}
	q, err := http.NewRequestWithContext(ctx, http.MethodPost, t.sasl.TokenURL, strings.NewReader(form.Encode()))
	if err != nil {
		return "", 0, err
	}
	q.Close = true // close the connection, because the next token request is a long time away
	q.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	q.SetBasicAuth(url.QueryEscape(t.sasl.Username), url.QueryEscape(t.password))
	response, err := t.client.Do(q)
	if err != nil {
		return "", 0, fmt.Errorf("cannot get an OAuth token: %w", err)
	}
	defer response.Body.Close()
	var given struct {
		Token       string      `json:"access_token"`
		Seconds     json.Number `json:"expires_in"` // some servers send a string
		Error       string      `json:"error"`
		Description string      `json:"error_description"`
	}
	err = json.NewDecoder(io.LimitReader(response.Body, 1<<20)).Decode(&given)
	if response.StatusCode != http.StatusOK || err != nil || given.Token == "" {
		return "", 0, fmt.Errorf("cannot get an OAuth token: %s responded with status %d and %s",
			t.sasl.TokenURL, response.StatusCode, t.explain(given.Error, given.Description))
	}
	const longest = 24 * time.Hour // the maximum time for which a token is reused, because it may be revoked
	seconds, _ := given.Seconds.Float64()
	return given.Token, time.Duration(min(max(seconds, 0), longest.Seconds()) * float64(time.Second)), nil
}

// explain formats an error response (RFC 6749, section 5.2). It removes the secret if the
// server echoed it.
func (t *tokens) explain(code, description string) string {
	if code == "" {
		return "no access token"
	}
	if description != "" {
		code += ": " + description
	}
	if t.password != "" {
		code = strings.NewReplacer(t.password, "[secret]", url.QueryEscape(t.password), "[secret]").Replace(code)
	}
	return fmt.Sprintf("the error %.500q", code)
}
