package server

import (
	"net"
	"net/http"
	"strings"
)

// localHosts rejects requests whose Host is neither an IP address nor a local name. This
// prevents DNS rebinding: if a node accepts any key, a website could otherwise point
// its own name at this machine and send requests through a visitor's browser.
func localHosts(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if isLocalName(r.Host) {
			next.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusForbidden)
		_, _ = w.Write([]byte(`{"message":"This server accepts any API key, so it rejects public host names to prevent DNS rebinding. Nothing was changed. ` +
			`Use its IP address or localhost, or run spoolraft serve with API keys."}` + "\n"))
	})
}

// isLocalName reports whether host is an IP address or a name that public DNS cannot resolve,
// such as that of a container or a Kubernetes service.
func isLocalName(host string) bool {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	host = strings.ToLower(strings.TrimSuffix(strings.Trim(host, "[]"), "."))
	if !strings.Contains(host, ".") || net.ParseIP(host) != nil {
		return true
	}
	for _, zone := range []string{".localhost", ".local", ".internal", ".svc", ".test"} {
		if strings.HasSuffix(host, zone) {
			return true
		}
	}
	return false
}
