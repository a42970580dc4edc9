//go:build !race

// This file is excluded from race builds, because the large OpenAPI validator takes too long to compile
// with the race detector. `make test` runs these tests without the race detector.

package httpapi

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/pb33f/libopenapi"
	validator "github.com/pb33f/libopenapi-validator"
	"github.com/pb33f/libopenapi-validator/responses"
	v3 "github.com/pb33f/libopenapi/datamodel/high/v3"
)

// contract is the parsed OpenAPI document, which all tests share. The document allows extra
// fields in responses, but the tests require every field to be described.
type contract struct {
	mu      sync.Mutex
	model   *v3.Document
	answers responses.ResponseBodyValidator
}

var loadContract = sync.OnceValue(func() *contract {
	closed := strings.ReplaceAll(openAPIDocument, "additionalProperties: true", "additionalProperties: false")
	document, err := libopenapi.NewDocument([]byte(closed))
	if err != nil {
		panic(err)
	}
	model, err := document.BuildV3Model()
	if err != nil {
		panic(err)
	}
	return &contract{model: &model.Model, answers: responses.NewResponseBodyValidator(&model.Model)}
})

// template converts a route to the document's path syntax.
func template(path string) string {
	return strings.NewReplacer(":spool", "{spool}", ":queue", "{queue}", ":topic", "{topic}", ":job", "{job}", ":schedule", "{schedule}", ":node", "{node}", ":channel", "{channel}", ":connector", "{connector}", ":key", "{key}").Replace(path)
}

// operationOf returns the operation that a request matches, or nil.
func operationOf(r *http.Request) *operation {
	segments := strings.Split(r.URL.EscapedPath(), "/")
	for i := range segments {
		segments[i], _ = url.PathUnescape(segments[i])
	}
	for i := range operations {
		op := &operations[i]
		pattern := strings.Split(op.path, "/")
		if op.method == r.Method && slices.EqualFunc(pattern, segments, func(p, s string) bool {
			return p == s || p != "" && p[0] == ':' && s != ""
		}) {
			return op
		}
	}
	return nil
}

func checkAgainstDocument(r *http.Request, w *httptest.ResponseRecorder) error {
	return loadContract().check(r, w)
}

// check validates a response against the document.
func (c *contract) check(r *http.Request, w *httptest.ResponseRecorder) error {
	op := operationOf(r)
	if op == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	item, path := c.model.Paths.PathItems.GetOrZero(template(op.path)), template(op.path)
	if item == nil {
		return fmt.Errorf("%s is not in the document", path)
	}
	response := w.Result()
	response.Body = io.NopCloser(bytes.NewReader(w.Body.Bytes()))
	if ok, problems := c.answers.ValidateResponseBodyWithPathItem(r, response, item, path); !ok {
		return fmt.Errorf("%s %s: %d %v: %v: %s", r.Method, path, w.Code, response.Header, problems[0], w.Body)
	}
	codes := item.GetOperations().GetOrZero(strings.ToLower(r.Method)).Responses.Codes
	declared := cmp.Or(codes.GetOrZero(fmt.Sprint(w.Code)), codes.GetOrZero(fmt.Sprintf("%dXX", w.Code/100)))
	if declared.Content == nil && w.Body.Len() > 0 {
		return fmt.Errorf("%s %s: %d has a body: %s", r.Method, path, w.Code, w.Body)
	}
	var refusal errorJSON
	if w.Code >= 400 && json.Unmarshal(w.Body.Bytes(), &refusal) == nil && !strings.Contains(declared.Description, "`"+refusal.Kind+"`") && refusal.Kind != "" {
		return fmt.Errorf("%s %s: %d is not described with the kind %s", r.Method, path, w.Code, refusal.Kind)
	}
	for name := range response.Header {
		if !strings.HasPrefix(name, headerPrefix) && name != "Retry-After" && name != "Www-Authenticate" {
			continue
		}
		known := false
		for header := range declared.Headers.KeysFromOldest() {
			known = known || strings.EqualFold(header, name)
		}
		if !known {
			return fmt.Errorf("%s %s: %d has the header %s", r.Method, path, w.Code, name)
		}
	}
	return nil
}

func TestDocumentIsValid(t *testing.T) {
	c := loadContract()
	document, err := libopenapi.NewDocument([]byte(openAPIDocument))
	if err != nil {
		t.Fatal(err)
	}
	v, errs := validator.NewValidator(document)
	if len(errs) > 0 {
		t.Fatal(errs)
	}
	if ok, problems := v.ValidateDocument(); !ok {
		for _, p := range problems {
			t.Errorf("%v %v", p, p.SchemaValidationErrors)
		}
	}
	if c.model.Version != "3.1.0" {
		t.Errorf("version %s", c.model.Version)
	}
}

// TestDocumentMatchesRoutes checks that the OpenAPI document describes everything that the server serves,
// and nothing else. It compares routes, parameters, bodies, scopes and authentication requirements.
func TestDocumentMatchesRoutes(t *testing.T) {
	c := loadContract()
	routes := map[string]*operation{}
	for i := range operations {
		op := &operations[i]
		routes[strings.ToLower(op.method)+" "+template(op.path)] = op
	}
	ids := map[string]bool{}
	for path, item := range c.model.Paths.PathItems.FromOldest() {
		for method, described := range item.GetOperations().FromOldest() {
			op := routes[method+" "+path]
			if op == nil {
				t.Errorf("%s %s is described and not served", method, path)
				continue
			}
			delete(routes, method+" "+path)
			if ids[described.OperationId] || described.OperationId == "" || described.Summary == "" {
				t.Errorf("%s %s: operationId %q", method, path, described.OperationId)
			}
			ids[described.OperationId] = true
			compareOperation(t, op, item, described)
		}
	}
	for route := range routes {
		t.Errorf("%s is served and not described", route)
	}
	// The router must serve exactly the routes in the table.
	served := map[string]bool{}
	for _, route := range newTestServer(t, &fakeBroker{}).echo.Routes() {
		served[route.Method+" "+route.Path] = true
	}
	for i := range operations {
		if op := &operations[i]; !served[op.method+" "+op.path] {
			t.Errorf("%s %s is not served", op.method, op.path)
		}
	}
}

func compareOperation(t *testing.T, op *operation, item *v3.PathItem, described *v3.Operation) {
	t.Helper()
	var headers headerSet
	query, path := map[string]bool{}, ""
	for _, p := range append(slices.Clone(item.Parameters), described.Parameters...) {
		switch p.In {
		case "header":
			headers |= headerBit(p.Name)
			if required := p.Required != nil && *p.Required; required == (headerBit(p.Name)&(takesLease|takesHandle) == 0 || op.name == "discard") {
				t.Errorf("%s: header %s is required: %v", op.name, p.Name, required)
			}
		case "query":
			query[p.Name] = true
		case "path":
			path += "/:" + p.Name
		}
	}
	if headers != op.headers {
		t.Errorf("%s: headers %b, want %b", op.name, headers, op.headers)
	}
	for p := range paramCount {
		taken := op.query&p.bit() != 0
		if taken && !query[paramNames[p]] {
			t.Errorf("%s: the query parameter %s is not described", op.name, paramNames[p])
		}
		if taken {
			delete(query, paramNames[p])
		}
	}
	if len(query) > 0 {
		t.Errorf("%s: described and not taken: %v", op.name, query)
	}
	if strings.Count(op.path, ":") != strings.Count(path, ":") {
		t.Errorf("%s: path parameters %s", op.name, path)
	}
	if (described.RequestBody != nil) != (op.body != bodyNone) {
		t.Errorf("%s: request body", op.name)
	}
	if op.public {
		if described.Security == nil || len(described.Security) != 0 {
			t.Errorf("%s: a key is asked for", op.name)
		}
		return
	}
	for _, scope := range []Scope{ScopeSend, ScopeReceive, ScopeRead, ScopeAdmin, ScopeBackup} {
		if named := strings.Contains(described.Description, "`"+scope.String()+"`"); named != (op.scope&scope != 0) && op.orScope != scope {
			t.Errorf("%s: scope %s is named: %v", op.name, scope, named)
		}
	}
	for _, status := range []string{"400", "401", "402", "403", "404", "500", "503"} {
		if status == "402" && (op.cluster || op.spools || op.ownChecks || op.documentKind != 0) {
			continue // These operations use no spool that could be suspended.
		}
		if described.Responses.Codes.GetOrZero(status) == nil {
			t.Errorf("%s: %s is not described", op.name, status)
		}
	}
}

func TestSettingTableMatchesDocument(t *testing.T) {
	schemas := loadContract().model.Components.Schemas
	request, response := schemas.GetOrZero("SettingsPatch").Schema(), schemas.GetOrZero("Settings").Schema()
	// The response schema has one additional property, effectiveRetentionSeconds.
	if request.Properties.Len() != len(settings) || response.Properties.Len() != len(settings)+1 {
		t.Errorf("the document has %d settings in requests and %d in responses, but the table has %d", request.Properties.Len(), response.Properties.Len(), len(settings))
	}
	for _, s := range settings {
		property := request.Properties.GetOrZero(s.Name)
		if property == nil || response.Properties.GetOrZero(s.Name) == nil {
			t.Errorf("the schemas SettingsPatch and Settings must both have %s", s.Name)
			continue
		}
		if required := slices.Contains(response.Required, s.Name); required != (s.Since == 0) {
			t.Errorf("%s: required in responses is %v", s.Name, required)
		}
		schema := property.Schema()
		if s.Max > 0 && (schema.Minimum == nil || schema.Maximum == nil || *schema.Minimum != float64(s.Min) || *schema.Maximum != float64(s.Max)) {
			t.Errorf("%s must have the range %d to %d", s.Name, s.Min, s.Max)
		}
	}
}

func TestDocumentNamesEveryKind(t *testing.T) {
	for kind := range kindsInCode(t) {
		if !strings.Contains(openAPIDocument, "`"+kind+"`") {
			t.Errorf("%s is missing", kind)
		}
	}
}

func TestDocumentIsServed(t *testing.T) {
	w := do(newTestServer(t, &fakeBroker{}), "GET", "/openapi.yaml", "", "Authorization", "")
	wantStatus(t, w, 200)
	if w.Body.String() != openAPIDocument || w.Header().Get("Content-Type") != "application/yaml" {
		t.Errorf("%v", w.Header())
	}
}
