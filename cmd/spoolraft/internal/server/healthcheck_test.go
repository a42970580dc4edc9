package server

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/settings"
)

func TestHealthcheckReadsTheConfigurationFile(t *testing.T) {
	node := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer node.Close()
	address, path := node.Listener.Addr().String(), filepath.Join(t.TempDir(), "config.yaml")
	if err := os.WriteFile(path, []byte("tls: certs\nhttps: "+address+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv(settings.EnvName("config"), path)
	t.Setenv(settings.EnvName("http"), address) // A decoy: if the health check ignored the config file, it would send plain HTTP to this TLS address and fail.
	c := healthcheckCommand()
	if err := c.RunE(c, nil); err != nil {
		t.Error(err)
	}
}
