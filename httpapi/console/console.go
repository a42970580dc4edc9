package console

import (
	"embed"
	"io/fs"
	"net/http"
	"strings"
)

//go:embed files
var files embed.FS

// policy is the Content-Security-Policy. It lets the page load only its own files and send requests only
// to its own node. It also keeps the browser from running text, such as a payload, as a script.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

const path = "/console"

// In returns a handler that serves the console under /console/, redirects / to it, and passes
// all other requests to next.
func In(next http.Handler) http.Handler {
	page, err := fs.Sub(files, "files")
	if err != nil {
		panic(err) // The files are embedded, so this cannot happen.
	}
	mux := http.NewServeMux()
	redirect := func(w http.ResponseWriter, _ *http.Request) {
		// The location is relative, because a proxy may serve the console under a path prefix.
		w.Header().Set("Location", "console/")
		w.WriteHeader(http.StatusTemporaryRedirect)
	}
	mux.HandleFunc("GET /{$}", redirect)
	mux.HandleFunc("GET "+path, redirect)
	mux.Handle("GET "+path+"/", http.StripPrefix(path, http.FileServerFS(page)))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		front := r.URL.Path == "/" && (r.Method == http.MethodGet || r.Method == http.MethodHead)
		if !front && r.URL.Path != path && !strings.HasPrefix(r.URL.Path, path+"/") {
			next.ServeHTTP(w, r)
			return
		}
		h := w.Header()
		h.Set("Content-Security-Policy", policy)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer")
		// The browser must revalidate, because an upgrade of the server changes the page.
		h.Set("Cache-Control", "no-cache")
		mux.ServeHTTP(w, r)
	})
}
