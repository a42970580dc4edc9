package httpapi

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"go.yaml.in/yaml/v3"
)

const contractURL = "urn:openapi"

// contract is the parsed OpenAPI document, which all tests share. The document allows extra
// fields in responses, but the tests require every field to be described.
var contract = sync.OnceValue(func() *element {
	closed := strings.ReplaceAll(openAPIDocument, "additionalProperties: true", "additionalProperties: false")
	root := new(element)
	if err := yaml.Unmarshal([]byte(closed), &root.value); err != nil {
		panic(err)
	}
	if err := schemaCompiler.AddResource(contractURL, root.value); err != nil {
		panic(err)
	}
	return root
})

var (
	schemaCompiler   = jsonschema.NewCompiler()
	schemaCompilerMu sync.Mutex
)

// element is a value in the document, with its JSON pointer. A missing element is nil, and has no children.
type element struct {
	value   any
	pointer string
}

var pointerEscapes = strings.NewReplacer("~", "~0", "/", "~1")

// child wraps a value of the element. It follows a reference, and panics if that leads nowhere.
func (e *element) child(name string, value any) *element {
	child := &element{value, e.pointer + "/" + url.PathEscape(pointerEscapes.Replace(name))}
	reference, ok := child.fields()["$ref"].(string)
	if !ok {
		return child
	}
	target := contract().at(strings.Split(reference, "/")[1:]...)
	if target == nil {
		panic(child.pointer + " refers to the missing " + reference)
	}
	return target
}

func (e *element) at(names ...string) *element {
	for _, name := range names {
		value, ok := e.fields()[name]
		if !ok {
			return nil
		}
		e = e.child(name, value)
	}
	return e
}

func (e *element) fields() (fields map[string]any) {
	if e != nil {
		fields, _ = e.value.(map[string]any)
	}
	return fields
}

func (e *element) items() (items []*element) {
	if e == nil {
		return nil
	}
	values, _ := e.value.([]any)
	for i, value := range values {
		items = append(items, e.child(fmt.Sprint(i), value))
	}
	return items
}

// text returns a scalar field as text, or "" if it is missing.
func (e *element) text(name string) string { return fmt.Sprint(cmp.Or(e.fields()[name], any(""))) }

// schema compiles the JSON Schema in a field. It does not use at, which would drop the keywords beside a reference.
func (e *element) schema(name string) (*jsonschema.Schema, error) {
	schemaCompilerMu.Lock()
	defer schemaCompilerMu.Unlock()
	return schemaCompiler.Compile(contractURL + "#" + e.pointer + "/" + name)
}

// validate checks JSON text against the schema of a media type or a header.
func (e *element) validate(text []byte) error {
	schema, schemaErr := e.schema("schema")
	value, valueErr := jsonschema.UnmarshalJSON(bytes.NewReader(text))
	if err := errors.Join(schemaErr, valueErr); err != nil {
		return err
	}
	return schema.Validate(value)
}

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

// checkAgainstDocument validates a response against the document.
func checkAgainstDocument(r *http.Request, w *httptest.ResponseRecorder) error {
	op := operationOf(r)
	if op == nil {
		return nil
	}
	codes := contract().at("paths", template(op.path), strings.ToLower(r.Method), "responses")
	declared := cmp.Or(codes.at(fmt.Sprint(w.Code)), codes.at(fmt.Sprintf("%dXX", w.Code/100)))
	if declared == nil {
		return fmt.Errorf("%s %s: %d is not in the document: %s", r.Method, op.path, w.Code, w.Body)
	}
	header := w.Result().Header
	err := errors.Join(
		checkDeclaredBody(declared.at("content"), header.Get("Content-Type"), w.Body.Bytes()),
		checkDeclaredHeaders(declared.at("headers"), header),
		checkDeclaredKind(declared.text("description"), w))
	if err != nil {
		return fmt.Errorf("%s %s: %d %v: %w: %s", r.Method, op.path, w.Code, header, err, w.Body)
	}
	return nil
}

func checkDeclaredBody(content *element, contentType string, body []byte) error {
	if content == nil && len(body) == 0 {
		return nil
	}
	name, _, _ := mime.ParseMediaType(contentType) // An invalid type has no name, so it is not described.
	media := cmp.Or(content.at(name), content.at("*/*"))
	if media == nil {
		return fmt.Errorf("a body of the type %q is not described", contentType)
	}
	if name == "application/json" && media.at("schema") != nil {
		return media.validate(body)
	}
	return nil
}

func checkDeclaredHeaders(declared *element, header http.Header) error {
	undeclared := header.Clone()
	for name := range declared.fields() {
		undeclared.Del(name)
		described, values := declared.at(name), header.Values(name)
		if len(values) == 0 && described.text("required") == "true" {
			return fmt.Errorf("the header %s is missing", name)
		}
		for _, value := range values {
			text := []byte(value)
			if described.at("schema").text("type") == "string" {
				text, _ = json.Marshal(value) // A string always has an encoding.
			}
			if err := described.validate(text); err != nil {
				return fmt.Errorf("the header %s: %w", name, err)
			}
		}
	}
	for name := range undeclared {
		if strings.HasPrefix(name, reservedPrefix) || name == "Retry-After" || name == "Www-Authenticate" {
			return fmt.Errorf("the header %s is not described", name)
		}
	}
	return nil
}

func checkDeclaredKind(description string, w *httptest.ResponseRecorder) error {
	var refusal errorJSON
	hasKind := w.Code >= 400 && json.Unmarshal(w.Body.Bytes(), &refusal) == nil && refusal.Kind != ""
	if hasKind && !strings.Contains(description, "`"+refusal.Kind+"`") {
		return fmt.Errorf("the kind %s is not described", refusal.Kind)
	}
	return nil
}

func TestWrongResponsesAreFound(t *testing.T) {
	type recorder = *httptest.ResponseRecorder
	body := func(text string) func(recorder) { return func(w recorder) { w.Body = bytes.NewBufferString(text) } }
	for want, spoil := range map[string]func(recorder){
		"<nil>":                             func(recorder) {},
		"418 is not in the document":        func(w recorder) { w.Code = 418 },
		`type "text/html" is not described`: func(w recorder) { w.Header().Set("Content-Type", "text/html") },
		"X-Request-Id is missing":           func(w recorder) { w.Header().Del("X-Request-Id") },
		"the header Spooler-Leader:":        func(w recorder) { w.Header().Set("Spooler-Leader", "maybe") },
		"Spooler-Mood is not described":     func(w recorder) { w.Header().Set("Spooler-Mood", "fine") },
		"the kind odd is not described":     body(`{"message":"m","kind":"odd"}`),
		"missing property 'message'":        body(`{}`),
		"additional properties 'extra'":     body(`{"message":"m","extra":1}`),
		"got number, want string":           body(`{"message":1}`),
		"EOF":                               body(``),
	} {
		w := httptest.NewRecorder()
		w.Code, w.Body = http.StatusBadRequest, bytes.NewBufferString(`{"message":"m"}`)
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("X-Request-Id", "1")
		spoil(w)
		if err := checkAgainstDocument(httptest.NewRequest("GET", "/v1/spools/default/queues/q", nil), w); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
