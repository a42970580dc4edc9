package console

import (
	"io/fs"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
)

func TestPaths(t *testing.T) {
	t.Parallel()
	server := In(http.NotFoundHandler())
	tests := []struct {
		method, path string
		status       int
		ours         bool
	}{
		{"GET", "/console/", 200, true},
		{"HEAD", "/console/", 200, true},
		{"GET", "/console/app.js", 200, true},
		{"GET", "/console/none.js", 404, true},
		{"GET", "/console/../v1/cluster", 307, true},
		{"POST", "/console/", 405, true},
		{"GET", "/console", 307, true},
		{"GET", "/", 307, true},
		{"POST", "/", 404, false},
		{"GET", "/consoles", 404, false},
		{"GET", "/v1/console/", 404, false},
	}
	for _, tt := range tests {
		w := httptest.NewRecorder()
		server.ServeHTTP(w, httptest.NewRequest(tt.method, tt.path, nil))
		if guarded := w.Header().Get("Content-Security-Policy") != ""; w.Code != tt.status || guarded != tt.ours {
			t.Errorf("%s %s: %d, with the console's headers: %v", tt.method, tt.path, w.Code, guarded)
		}
	}
}

// The page must not load external files, and its scripts must not insert HTML, for example with innerHTML.
// The Content-Security-Policy forbids both, so such code would fail in a browser.
func TestNoExternalResourcesOrMarkup(t *testing.T) {
	t.Parallel()
	err := fs.WalkDir(files, ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := fs.ReadFile(files, path)
		for _, word := range []string{"https://", "http://", "innerHTML", "style=", "<script>", "eval("} {
			if found := strings.ReplaceAll(string(text), "http://www.w3.org/2000/svg", ""); strings.Contains(found, word) {
				t.Errorf("%s has %s", path, word)
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// The server may reword any sentence.
func TestScriptsMatchNoSentences(t *testing.T) {
	t.Parallel()
	const words = `([^'/\n]*[a-z] [a-z][^'/\n]*)`
	comparison := regexp.MustCompile(`\.(?:startsWith|endsWith|includes|indexOf|match)\(['/]` + words + `['/]|/` + words + `/[a-z]*\.test\(`)
	scripts, err := fs.Glob(files, "files/*.js")
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range scripts {
		text, err := fs.ReadFile(files, path)
		if err != nil {
			t.Fatal(err)
		}
		for _, found := range comparison.FindAllStringSubmatch(string(text), -1) {
			t.Errorf("%s matches the words %q", path, found[1]+found[2])
		}
	}
}
