//go:build docker

package soak

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
)

// provider signs webhooks as GitHub does. Like GitHub, it never retries.
type provider struct {
	inUse  sync.RWMutex // held for reading while a webhook is open
	secret string
}

// addSecret gives the nodes a new secret at their next start. The secret also ends its variable's name.
func (c *cluster) addSecret() string {
	secret := rand.Text()
	c.environment = append(c.environment, "SPOOLRAFT_SECRET_"+secret+"="+secret)
	return secret
}

func (c *cluster) putChannel(name string, document object) {
	text, err := json.Marshal(document)
	must(c.t, err)
	c.cli("channel", "put", name, c.write(name+".json", string(text)))
}

func enqueue(queue string) []object { return []object{{"enqueue": object{"queue": queue}}} }

func (c *cluster) acceptWebhooks(secrets ...string) {
	var variables []string
	for _, secret := range secrets {
		variables = append(variables, "${SPOOLRAFT_SECRET_"+secret+"}")
	}
	c.putChannel("hook", object{"signature": object{"form": "github", "secrets": variables}, "steps": enqueue("webhooks"),
		"deduplication": object{"header": "X-GitHub-Delivery", "window_secs": windowSeconds}})
}

// rotateSecret follows the guide, which begins with a rolling restart.
func (c *cluster) rotateSecret() {
	old, next := c.provider.secret, c.addSecret()
	c.restart(c.current, c.nodes...)
	c.acceptWebhooks(old, next)
	c.provider.inUse.Lock()
	c.provider.secret = next
	c.provider.inUse.Unlock()
	c.acceptWebhooks(next)
	c.restart(c.current, c.troubled()) // Its snapshot probably has the old secret.
	if err := c.postWebhook(c.t.Context(), "outdated", old); err == nil || !strings.Contains(err.Error(), "401 Unauthorized") {
		c.t.Errorf("a webhook with the old secret got %v", err)
	}
}

func (y *cycle) sendWebhook(ctx context.Context, id string) error {
	y.provider.inUse.RLock()
	defer y.provider.inUse.RUnlock()
	return y.ledger.send([]string{id}, []string{"webhooks"}, func() error { return y.postWebhook(ctx, id, y.provider.secret) })
}

func (c *cluster) postWebhook(ctx context.Context, id, secret string) error {
	body := payload(id, messageBytes)
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, c.url(apiPort)+"/v1/channels/hook/deliver", bytes.NewReader(body))
	if err != nil {
		return err
	}
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write(body)
	request.Header.Set("X-GitHub-Delivery", id)
	request.Header.Set("X-Hub-Signature-256", fmt.Sprintf("sha256=%x", mac.Sum(nil)))
	request.Close = true
	_, err = do(c.transport(), request)
	return err
}
