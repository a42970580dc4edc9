package httpapi

import (
	"bytes"
	"log/slog"
	"os"
)

// NewKeys returns the API keys in the file at path. If the file cannot be read, it logs the
// error and returns a set that accepts no key until its Reload method succeeds.
//
// Deprecated: Use [ParseKeys], which returns the error.
func NewKeys(path string) *Keys {
	keys := new(Keys)
	text, err := os.ReadFile(path)
	if err == nil {
		_, err = keys.Reload(bytes.NewReader(text), true)
	}
	if err != nil {
		slog.Error("cannot read the API key file", "path", path, "error", err)
	}
	return keys
}
