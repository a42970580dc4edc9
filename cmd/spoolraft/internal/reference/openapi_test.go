package reference

import (
	"fmt"
	"iter"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// element is a part of the OpenAPI document, with its members in their written order. An absent part has no members and no text.
type element struct {
	yaml.Node
	document *yaml.Node
}

func openAPI(t *testing.T) element {
	var file yaml.Node
	must(t, yaml.Unmarshal([]byte(read(t, "httpapi/openapi.yaml")), &file))
	return element{*file.Content[0], file.Content[0]}
}

func (e element) members() iter.Seq2[string, element] {
	return func(yield func(string, element) bool) {
		for pair := range slices.Chunk(e.Content, 2) {
			if !yield(pair[0].Value, element{*pair[1], e.document}) {
				return
			}
		}
	}
}

func (e element) items() (items []element) {
	for _, item := range e.Content {
		items = append(items, element{*item, e.document})
	}
	return items
}

// at returns a nested member. If an element lacks the member, the target of its $ref supplies it.
func (e element) at(path ...string) element {
	if len(path) == 0 {
		return e
	}
	var target element
	for name, member := range e.members() {
		switch name {
		case path[0]:
			return member.at(path[1:]...)
		case "$ref":
			target = element{*e.document, e.document}.at(strings.Split(member.Value, "/")[1:]...).at(path...)
		}
	}
	return target
}

// text returns a member's text, in which links to the manual are relative to a reference page.
func (e element) text(name string) string {
	return strings.NewReplacer(manualURL+"reference/", "", manualURL, "../").Replace(e.at(name).Value)
}

func (e element) values() (values []string) {
	for _, item := range e.Content {
		values = append(values, item.Value)
	}
	return values
}

// operation returns an operation of the document with its method and path, in the notation of the manual.
func operation(t *testing.T, document element, id string) (string, element) {
	short := strings.NewReplacer("{spool}", "S", "{queue}", "Q", "{topic}", "T", "{job}", "ID", "{key}", "ID",
		"{node}", "NAME", "{schedule}", "NAME", "{channel}", "NAME", "{connector}", "NAME")
	for path, item := range document.at("paths").members() {
		for method, op := range item.members() {
			if op.text("operationId") == id {
				return strings.ToUpper(method) + " " + short.Replace(path), op
			}
		}
	}
	t.Fatalf("the OpenAPI document has no operation %s", id)
	return "", element{}
}

// field is a parameter, a header or a property.
type field struct{ name, meaning string }

// input describes a field of a request, and adds what its schema says about its value.
func input(name, meaning string, schema element, required bool) field {
	if choices := schema.at("enum").values(); choices != nil {
		meaning += " One of " + codeList(choices) + "."
	}
	if standard := schema.text("default"); standard != "" && standard != "0" && standard != "false" {
		meaning += " The default is `" + standard + "`."
	}
	if required {
		meaning += " Required."
	}
	return field{name, meaning}
}

// fieldTable gives fields with the same meaning one row.
func fieldTable(t *testing.T, heading string, fields []field) string {
	if len(fields) == 0 {
		t.Errorf("a table of the kind %q is empty", heading)
	}
	rows := [][]string{{heading, "Meaning"}}
	for _, f := range fields {
		if f.meaning == "" {
			t.Errorf("the OpenAPI document does not describe %s", f.name)
		}
		if i := slices.IndexFunc(rows, func(row []string) bool { return row[1] == f.meaning }); i >= 0 {
			rows[i][0] += ", `" + f.name + "`"
		} else {
			rows = append(rows, []string{"`" + f.name + "`", f.meaning})
		}
	}
	return table(rows)
}

// saidByThePage matches the sentences of an operation's description that a page states once for all of its routes.
var saidByThePage = regexp.MustCompile(`^Requires the scope[^.]*\.|The request has no body\.`)

// TestRoutes lists the operations whose ids a section names.
func TestRoutes(t *testing.T) {
	document := openAPI(t)
	fill(t, "routes", func(ids string) string {
		rows := [][]string{{"Request", "Status", "Effect"}}
		for id := range strings.FieldsSeq(ids) {
			request, op := operation(t, document, id)
			var successes []string
			for status := range op.at("responses").members() {
				if strings.HasPrefix(status, "2") {
					successes = append(successes, status)
				}
			}
			effect := op.text("summary") + " " + saidByThePage.ReplaceAllString(op.text("description"), "")
			rows = append(rows, []string{"`" + request + "`", strings.Join(successes, ", "), effect})
		}
		return table(rows)
	})
}

// TestParametersAndHeaders lists what one operation accepts, or the headers of its 200 that not every response has.
func TestParametersAndHeaders(t *testing.T) {
	document := openAPI(t)
	fill(t, "parameters", func(id string) string {
		_, op := operation(t, document, id)
		var fields []field
		for _, p := range op.at("parameters").items() {
			if p.text("in") != "path" {
				fields = append(fields, input(p.text("name"), p.text("description"), p.at("schema"), p.text("required") == "true"))
			}
		}
		return fieldTable(t, "Parameter or header", fields)
	})
	fill(t, "headers", func(id string) string {
		_, op := operation(t, document, id)
		var fields []field
		for name, header := range op.at("responses", "200", "headers").members() {
			if name != "X-Request-Id" && name != "Spooler-Leader" {
				fields = append(fields, field{name, header.text("description")})
			}
		}
		return fieldTable(t, "Response header", fields)
	})
}

// TestFields lists the properties of one schema, as the body of a request or as a response.
func TestFields(t *testing.T) {
	schemas := openAPI(t).at("components", "schemas")
	fill(t, "body", func(schema string) string {
		var fields []field
		for name, property := range schemas.at(schema, "properties").members() {
			required := slices.Contains(schemas.at(schema, "required").values(), name)
			fields = append(fields, input(name, property.text("description"), property, required))
		}
		return fieldTable(t, "Field", fields)
	})
	fill(t, "response", func(schema string) string {
		var fields []field
		for name, property := range schemas.at(schema, "properties").members() {
			fields = append(fields, field{name, property.text("description")})
		}
		return fieldTable(t, "Field", fields)
	})
}

// TestErrors makes a section of each group in x-errors. TestDocumentListsEveryKind in httpapi compares them with the server's.
func TestErrors(t *testing.T) {
	fill(t, "errors", func(string) string {
		var b strings.Builder
		for heading, group := range openAPI(t).at("x-errors").members() {
			rows := [][]string{{"Status", "Kind", "Details", "Meaning"}}
			for _, e := range group.items() {
				kind := codeList(strings.Fields(e.text("kind")))
				rows = append(rows, []string{e.text("status"), kind, codeList(e.at("details").values()), e.text("description")})
			}
			fmt.Fprintf(&b, "## %s\n\n%s\n", heading, table(rows))
		}
		return b.String()
	})
}
