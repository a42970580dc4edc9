package client

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"net/http"
	"time"
)

// Key describes an API key that the cluster stores. It does not contain the secret, which only
// the key's holder knows.
type Key struct {
	ID         string    `json:"id"` // see [KeyID]
	Name       string    `json:"name"`
	Scopes     []string  `json:"scopes"` // any of send, receive, read, peek, schedule and admin
	Spools     []string  `json:"spools"` // the spools that the key may use; nil means all
	CreatedAt  time.Time `json:"createdAt"`
	LastUsedAt time.Time `json:"lastUsedAt"` // accurate to the hour; zero if the key was never used

	// Queues and Topics limit the key to these names, and to those that begin with a prefix that is followed by *. A key
	// with either list can use nothing else.
	Queues []string `json:"queues,omitempty"`
	Topics []string `json:"topics,omitempty"`

	ExpiresAt time.Time `json:"expiresAt,omitzero"` // zero if the key never expires
	Expiry    string    `json:"expiry,omitempty"`   // in a listing: "soon" if it is time to replace the key, or "past"
}

// IsLimited reports whether the key is limited to some queues and topics.
func (k Key) IsLimited() bool { return k.Queues != nil || k.Topics != nil }

// keyJSON is a [Key] as the API writes it, with the scopes peek and schedule in a separate field.
type keyJSON struct {
	Key
	ExtraScopes []string `json:"extraScopes"`
}

func (k keyJSON) merged() Key {
	k.Scopes = append(k.Scopes, k.ExtraScopes...)
	return k.Key
}

const keysPath = "/v1/keys"

// NewKey generates a random API key. Register it with [Client.PutKey] before you use it.
func NewKey() string {
	var b [32]byte
	_, _ = rand.Read(b[:]) // never fails
	return "srk_" + base64.RawURLEncoding.EncodeToString(b[:])
}

// KeyID returns a key's SHA-256 in hex, which identifies the key without revealing it.
func KeyID(key string) string {
	digest := sha256.Sum256([]byte(key))
	return hex.EncodeToString(digest[:])
}

// PutKey registers the key with the id k.ID, or changes it. An existing key keeps its queues, topics and expiry
// unless k has new ones.
func (c *Client) PutKey(ctx context.Context, k Key) (Key, error) {
	terms := struct {
		Name      string    `json:"name"`
		Scopes    []string  `json:"scopes"`
		Spools    []string  `json:"spools,omitzero"` // An empty list must be sent, because an omitted list means all spools.
		Queues    []string  `json:"queues,omitzero"`
		Topics    []string  `json:"topics,omitzero"`
		ExpiresAt time.Time `json:"expiresAt,omitzero"`
	}{k.Name, k.Scopes, k.Spools, k.Queues, k.Topics, k.ExpiresAt}
	stored, err := fetch[keyJSON](ctx, c, call{effect: once, method: http.MethodPut, path: keysPath + "/" + k.ID}.withJSON(terms))
	return stored.merged(), err
}

// OwnKey returns the name and the permissions of the client's own key.
func (c *Client) OwnKey(ctx context.Context) (Key, error) {
	own, err := fetch[keyJSON](ctx, c, call{method: http.MethodGet, path: "/v1/key"})
	return own.merged(), err
}

// SQSCredentials sign requests to the Amazon SQS API with the permissions of an API key.
type SQSCredentials struct {
	AccessKeyID     string `json:"accessKeyId"`
	SecretAccessKey string `json:"secretAccessKey"`
}

// SQSCredentials returns the AWS credentials of the client's own API key.
func (c *Client) SQSCredentials(ctx context.Context) (SQSCredentials, error) {
	return fetch[SQSCredentials](ctx, c, call{method: http.MethodGet, path: "/v1/key/sqs"})
}

// Keys returns the keys that the cluster stores. It does not include the keys that nodes read from their
// --keys files.
func (c *Client) Keys(ctx context.Context) ([]Key, error) {
	page, err := fetch[struct{ Items []keyJSON }](ctx, c, call{method: http.MethodGet, path: keysPath})
	if err != nil {
		return nil, err
	}
	keys := make([]Key, len(page.Items))
	for i, k := range page.Items {
		keys[i] = k.merged()
	}
	return keys, nil
}

// DeleteKey revokes a key.
func (c *Client) DeleteKey(ctx context.Context, id string) error {
	_, err := c.do(ctx, call{effect: once, method: http.MethodDelete, path: keysPath + "/" + id, read: noBody(http.StatusNoContent)})
	return err
}
