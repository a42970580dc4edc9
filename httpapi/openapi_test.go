package httpapi

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestDocumentIsValid checks that every reference leads somewhere, and that every schema is a JSON Schema.
// test/clients/run.sh validates the whole document against the OpenAPI specification.
func TestDocumentIsValid(t *testing.T) {
	seen := map[string]bool{}
	var visit func(*element)
	visit = func(e *element) {
		if seen[e.pointer] {
			return
		}
		seen[e.pointer] = true
		for name := range e.fields() {
			if name != "schema" && e.pointer != "/components/schemas" {
				visit(e.at(name))
			} else if _, err := e.schema(name); err != nil {
				t.Error(err)
			}
		}
		for _, item := range e.items() {
			visit(item)
		}
	}
	visit(contract())
	if version := contract().text("openapi"); version != "3.1.0" {
		t.Errorf("version %s", version)
	}
}

// TestDocumentMatchesRoutes checks that the OpenAPI document describes everything that the server serves,
// and nothing else. It compares routes, parameters, bodies, scopes and authentication requirements.
func TestDocumentMatchesRoutes(t *testing.T) {
	routes := map[string]*operation{}
	for i := range operations {
		op := &operations[i]
		routes[strings.ToLower(op.method)+" "+template(op.path)] = op
	}
	ids := map[string]bool{}
	for path := range contract().at("paths").fields() {
		item := contract().at("paths", path)
		for _, method := range []string{"get", "put", "post", "delete", "options", "head", "patch", "trace"} {
			described := item.at(method)
			if described == nil {
				continue
			}
			op := routes[method+" "+path]
			if op == nil {
				t.Errorf("%s %s is described and not served", method, path)
				continue
			}
			delete(routes, method+" "+path)
			id := described.text("operationId")
			if ids[id] || id == "" || described.text("summary") == "" {
				t.Errorf("%s %s: operationId %q", method, path, id)
			}
			ids[id] = true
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

func compareOperation(t *testing.T, op *operation, item, described *element) {
	t.Helper()
	var headers headerSet
	query, path := map[string]bool{}, ""
	for _, p := range slices.Concat(item.at("parameters").items(), described.at("parameters").items()) {
		switch name := p.text("name"); p.text("in") {
		case "header":
			headers |= requestHeaders[name]
			if required := p.text("required") == "true"; required == (requestHeaders[name]&(takesLease|takesHandle) == 0 || op.name == "discard") {
				t.Errorf("%s: header %s is required: %v", op.name, name, required)
			}
		case "query":
			query[name] = true
		case "path":
			path += "/:" + name
		}
	}
	// An operation that a release has had cannot list a new parameter, so its description names it.
	for _, name := range regexp.MustCompile("the header `([A-Za-z-]+)`").FindAllStringSubmatch(described.text("description"), -1) {
		headers |= requestHeaders[name[1]]
	}
	if headers != op.headers {
		t.Errorf("%s: headers %b, want %b", op.name, headers, op.headers)
	}
	for p := range paramCount {
		taken := op.query&p.bit() != 0
		inText := strings.Contains(described.text("description"), "the query parameter `"+paramNames[p]+"`")
		if taken && !query[paramNames[p]] && !inText {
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
	declaresBody := op.body != bodyNone && !op.bodySettles // That body would change the signatures of generated clients.
	if (described.at("requestBody") != nil) != declaresBody {
		t.Errorf("%s: request body", op.name)
	}
	if op.public {
		if security := described.at("security"); security == nil || len(security.items()) != 0 {
			t.Errorf("%s: a key is asked for", op.name)
		}
		return
	}
	for _, scope := range []Scope{ScopeSend, ScopeReceive, ScopeRead, ScopeAdmin, ScopeBackup, ScopePeek} {
		if named := strings.Contains(described.text("description"), "`"+scope.String()+"`"); named != (op.scope&scope != 0) && op.orScope&scope == 0 {
			t.Errorf("%s: scope %s is named: %v", op.name, scope, named)
		}
	}
	for _, status := range []string{"400", "401", "402", "403", "404", "500", "503"} {
		if status == "402" && (op.cluster || op.spools || op.ownChecks || op.documentKind != 0) {
			continue // These operations use no spool that could be suspended.
		}
		if described.at("responses", status) == nil {
			t.Errorf("%s: %s is not described", op.name, status)
		}
	}
}

func TestSettingTableMatchesDocument(t *testing.T) {
	schemas := contract().at("components", "schemas")
	request, response := schemas.at("SettingsPatch", "properties"), schemas.at("Settings", "properties")
	// The response schema has one additional property, effectiveRetentionSeconds.
	if len(request.fields()) != len(settings) || len(response.fields()) != len(settings)+1 {
		t.Errorf("the document has %d settings in requests and %d in responses, but the table has %d", len(request.fields()), len(response.fields()), len(settings))
	}
	for _, s := range settings {
		property := request.at(s.Name)
		if property == nil || response.at(s.Name) == nil {
			t.Errorf("the schemas SettingsPatch and Settings must both have %s", s.Name)
			continue
		}
		if required := slices.Contains(schemas.at("Settings", "required").value.([]any), any(s.Name)); required != (s.Since == 0) {
			t.Errorf("%s: required in responses is %v", s.Name, required)
		}
		if s.Allows(0) {
			s.Min = 0
		}
		if s.Max > 0 && (property.text("minimum") != fmt.Sprint(s.Min) || property.text("maximum") != fmt.Sprint(s.Max)) {
			t.Errorf("%s must have the range %d to %d", s.Name, s.Min, s.Max)
		}
	}
}

// TestDocumentedDefaults compares a new queue's settings with the defaults that their descriptions state.
func TestDocumentedDefaults(t *testing.T) {
	defaults := fields(t, do(newTestServer(t, newLocalBroker()), "PUT", testQueue, ""))["settings"].(map[string]any)
	for _, name := range settingNames {
		stated := "<nil>" // Responses omit an unset setting, or give it as null.
		description := contract().at("components", "schemas", "SettingsPatch", "properties", name).text("description")
		if number := regexp.MustCompile(`The default is (\d+)`).FindStringSubmatch(description); number != nil {
			stated = number[1]
		}
		got := defaults[name]
		omittedZero := got == nil && stated == "0"
		if fmt.Sprint(got) != stated && !omittedZero {
			t.Errorf("%s: the document says that the default is %s, but it is %v", name, stated, got)
		}
	}
}

// TestDocumentedRanges tries both ends of the range of each numeric setting, and the values just outside it.
func TestDocumentedRanges(t *testing.T) {
	type field struct {
		schema *element
		body   string
	}
	schemas := contract().at("components", "schemas")
	numbers := map[string]field{
		"initialSeconds": {schemas.at("RetryBackoff", "properties", "initialSeconds"), `{"retryBackoff":{"initialSeconds":%d,"maxSeconds":604800}}`},
		"maxSeconds":     {schemas.at("RetryBackoff", "properties", "maxSeconds"), `{"retryBackoff":{"initialSeconds":1,"maxSeconds":%d}}`},
		"intervalMicros": {schemas.at("RecvRateLimit", "properties", "intervalMicros"), `{"recvRateLimit":{"intervalMicros":%d,"burst":1}}`},
		"burst":          {schemas.at("RecvRateLimit", "properties", "burst"), `{"recvRateLimit":{"intervalMicros":1,"burst":%d}}`},
	}
	for _, name := range settingNames {
		if schema := schemas.at("SettingsPatch", "properties", name); schema.text("type") == "integer" {
			numbers[name] = field{schema, `{"` + name + `":%d}`}
		}
	}
	// The schemas of these fields allow 0, which turns the setting off. Their descriptions give the rest.
	leastIfOn := map[string]string{"retentionSeconds": "60", "intervalMicros": "1", "burst": "1"}

	s := newTestServer(t, newLocalBroker())
	wantStatus(t, do(s, "PUT", testQueue, ""), 201)
	for name, f := range numbers {
		var least, most int64
		bounds := cmp.Or(leastIfOn[name], f.schema.text("minimum")) + " " + f.schema.text("maximum")
		if _, err := fmt.Sscan(bounds, &least, &most); err != nil {
			t.Fatalf("%s: the document gives no range: %v", name, err)
		}
		for value, want := range map[int64]int{least - 1: 400, least: 200, most: 200, most + 1: 400} {
			if w := do(s, "PATCH", testQueue, fmt.Sprintf(f.body, value)); w.Code != want {
				t.Errorf("%s of %d: status %d, want %d", name, value, w.Code, want)
			}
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
