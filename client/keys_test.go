package client_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/spoolraft/spoolraft/client"
)

func TestKeys(t *testing.T) {
	c, err := client.New(client.Config{Nodes: []string{address}, Key: "any"})
	if err != nil {
		t.Fatal(err)
	}
	id := client.KeyID(client.NewKey())
	for _, scopes := range [][]string{{"send", "receive"}, {"read"}} { // The first round creates the key and the second updates it.
		made, err := c.PutKey(t.Context(), client.Key{ID: id, Name: "shop", Scopes: scopes, Spools: []string{"default"}})
		if err != nil || made.ID != id || made.CreatedAt.IsZero() || !slices.Equal(made.Scopes, scopes) {
			t.Fatalf("%+v, %v", made, err)
		}
	}
	if own, err := c.OwnKey(t.Context()); err != nil || len(own.Scopes) != 4 || own.Spools != nil {
		t.Errorf("any key may do %+v, %v", own, err)
	}
	keys, err := c.Keys(t.Context())
	if err != nil || len(keys) != 1 || keys[0].ID != id {
		t.Errorf("%+v, %v", keys, err)
	}
	if err := c.DeleteKey(t.Context(), id); err != nil {
		t.Error(err)
	}
	if err := c.DeleteKey(t.Context(), id); !errors.Is(err, client.KeyNotFound) {
		t.Errorf("revoked again: %v", err)
	}
}
