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

// Key is a key of the API that the cluster keeps. The key itself is known to its
// holder alone.
type Key struct {
	ID         string    `json:"id"` // see [KeyID]
	Name       string    `json:"name"`
	Scopes     []string  `json:"scopes"` // of send, receive, read and admin
	Spools     []string  `json:"spools"` // that it may use; nil: all
	CreatedAt  time.Time `json:"createdAt"`
	LastUsedAt time.Time `json:"lastUsedAt"` // to the hour; zero: not yet
}

const keysPath = "/v1/keys"

// NewKey makes a key up, at random. No server knows it before [Client.PutKey].
func NewKey() string {
	var b [32]byte
	_, _ = rand.Read(b[:]) // never fails
	return "srk_" + base64.RawURLEncoding.EncodeToString(b[:])
}

// KeyID names a key without giving it away: it is the key's SHA-256.
func KeyID(key string) string {
	digest := sha256.Sum256([]byte(key))
	return hex.EncodeToString(digest[:])
}

// PutKey makes the key of k.ID known, or changes its name, scopes and spools.
func (c *Client) PutKey(ctx context.Context, k Key) (Key, error) {
	terms := struct {
		Name   string   `json:"name"`
		Scopes []string `json:"scopes"`
		Spools []string `json:"spools,omitzero"` // an empty list must not stand for all spools
	}{k.Name, k.Scopes, k.Spools}
	return fetch[Key](ctx, c, call{effect: once, method: http.MethodPut, path: keysPath + "/" + k.ID}.withJSON(terms))
}

// OwnKey tells what the client's own key may do: its name, scopes and spools.
func (c *Client) OwnKey(ctx context.Context) (Key, error) {
	return fetch[Key](ctx, c, call{method: http.MethodGet, path: "/v1/key"})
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

// Keys returns the keys that the cluster keeps. Those in files are not among them.
func (c *Client) Keys(ctx context.Context) ([]Key, error) {
	page, err := fetch[struct{ Items []Key }](ctx, c, call{method: http.MethodGet, path: keysPath})
	return page.Items, err
}

// DeleteKey revokes a key.
func (c *Client) DeleteKey(ctx context.Context, id string) error {
	_, err := c.do(ctx, call{effect: once, method: http.MethodDelete, path: keysPath + "/" + id, read: noBody(http.StatusNoContent)})
	return err
}
