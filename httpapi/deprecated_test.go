package httpapi

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/spoolraft/spoolraft/httpapi/internal/apikey"
)

func TestNewKeys(t *testing.T) {
	path := filepath.Join(t.TempDir(), "keys")
	accepted := func() bool {
		_, err := apikey.NewStore(&fakeBroker{}, NewKeys(path), nil).Find(apikey.DigestOf("secret"))
		return err == nil
	}
	if accepted() {
		t.Error("a missing file accepts a key")
	}
	if err := os.WriteFile(path, []byte("secret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if !accepted() {
		t.Error("the key in the file is not accepted")
	}
}
