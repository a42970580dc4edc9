//go:build race

package httpapi

import (
	"net/http"
	"net/http/httptest"
)

func checkAgainstDocument(*http.Request, *httptest.ResponseRecorder) error { return nil }
