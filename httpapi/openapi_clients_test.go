package httpapi

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/spoolraft/spoolraft/test/support/releases"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

// object is a part of the OpenAPI document.
type object = map[string]any

// TestDocumentKeepsClients checks that clients generated from the latest release's OpenAPI document still work
// with the current API, and that programs still compile with a client that is generated again.
//
// Generated methods take their parameters by position, and then the body or the request's options. Even an
// optional parameter at the end therefore breaks their callers. Describe a new one in the operation's text, or
// add a field to the body or a new operation.
func TestDocumentKeepsClients(t *testing.T) {
	released := releases.Latest().File(t, "httpapi/openapi.yaml")
	releases.CheckBreaks(t, "openapi", compareDocuments(t, released, openAPIDocument))
}

// TestBreakingChanges checks that the comparison reports breaking changes and no others.
func TestBreakingChanges(t *testing.T) {
	testtier.Need(t, testtier.All, "parses the document for each change")
	for _, tt := range []struct {
		old, new string
		breaks   bool
	}{
		{"operationId: renew\n", "operationId: extend\n", true},
		{"required: [name, uid, createdAt, state, settings", "required: [name, uid, createdAt, state", true},
		{"properties:\n        leaseTimeoutSeconds: { type: integer, minimum: 0", "properties:\n        leaseTimeoutSeconds: { type: integer, minimum: 1", true},
		{"createdAt: { $ref: \"#/components/schemas/Time\" }", "createdAt: { type: integer }", true},
		{"enum: [active, draining, deleting]", "enum: [active, draining, deleting, paused]", true},
		{"enum: [active, draining, deleting]", "minLength: 1", true},
		{"enum: [ack, nack, release, postpone, fail, discard, renew, progress]", "enum: [ack, nack, release, postpone, fail, discard, renew, progress, park]", false},
		{"enum: [ack, nack, release, postpone, fail, discard, renew, progress]", "enum: [ack, nack, release, postpone, fail, discard, progress]", true},
		{"required: [message]\n      properties:", "required: [message]\n      properties:\n        docs: { type: string }", false},
		{"- $ref: \"#/components/parameters/spoolName\"\n        - $ref: \"#/components/parameters/queueName\"", "- $ref: \"#/components/parameters/queueName\"\n        - $ref: \"#/components/parameters/spoolName\"", true},
		{"name: waitSeconds\n          in: query", "name: waitSeconds\n          required: true\n          in: query", true},
		{"- name: waitSeconds\n", "- { name: inserted, in: query }\n        - name: waitSeconds\n", true},
		{"/queueName\"\n      responses:", "/queueName\"\n        - { name: appended, in: query }\n      responses:", true},
		{"name: mode\n          in: query\n          required: true", "name: mode\n          in: query", false},
	} {
		changed := strings.ReplaceAll(openAPIDocument, tt.old, tt.new)
		if changed == openAPIDocument {
			t.Errorf("the document has no %q", tt.old)
		}
		if problems := compareDocuments(t, openAPIDocument, changed); (len(problems) > 0) != tt.breaks {
			t.Errorf("%q becomes %q: %v", tt.old, tt.new, problems)
		}
	}
}

// comparison compares a released document with a later one.
type comparison struct {
	was, now object
	problems []string
}

func compareDocuments(t *testing.T, was, now string) []string {
	t.Helper()
	var c comparison
	if err := errors.Join(yaml.Unmarshal([]byte(was), &c.was), yaml.Unmarshal([]byte(now), &c.now)); err != nil {
		t.Fatal(err)
	}
	for path, item := range c.was["paths"].(object) {
		for method, operation := range item.(object) {
			later, _ := c.now["paths"].(object)[path].(object)
			c.operation(method+" "+path, operation.(object), member(later, method))
		}
	}
	slices.Sort(c.problems)
	return slices.Compact(c.problems)
}

func (c *comparison) breaks(format string, args ...any) {
	c.problems = append(c.problems, fmt.Sprintf(format, args...))
}

// member returns a nested object, or nil if there is none.
func member(of object, name string) object {
	m, _ := of[name].(object)
	return m
}

// resolved returns the object that the $ref of o points to, or o itself if it has no $ref.
func resolved(document, o object) object {
	for o["$ref"] != nil {
		path := strings.Split(o["$ref"].(string), "/")[1:]
		o = document
		for _, name := range path {
			o = member(o, name)
		}
	}
	return o
}

func (c *comparison) operation(at string, was, now object) {
	if now == nil || was["operationId"] != now["operationId"] || !reflect.DeepEqual(was["tags"], now["tags"]) {
		c.breaks("%s: it is gone, or has another name", at)
		return
	}
	oldOrder, old := parametersOf(c.was, was)
	order, parameters := parametersOf(c.now, now)
	if !slices.Equal(oldOrder, order) {
		c.breaks("%s: the positional arguments have changed from %q to %q", at, oldOrder, order)
	}
	for name, p := range parameters {
		if p["required"] == true && old[name]["required"] != true {
			c.breaks("%s: the parameter %s is required now", at, name)
		}
	}
	for name, before := range old {
		if p := parameters[name]; p != nil {
			c.schema(at+" "+name, member(before, "schema"), member(p, "schema"), false)
		} else {
			c.breaks("%s: the parameter %s is gone", at, name)
		}
	}
	if was["requestBody"] != nil {
		c.content(at, resolved(c.was, member(was, "requestBody")), resolved(c.now, member(now, "requestBody")), false)
	}
	for status, answer := range member(was, "responses") {
		if later := member(member(now, "responses"), status); later != nil {
			c.content(at+" "+status, resolved(c.was, answer.(object)), resolved(c.now, later), true)
		}
	}
}

// parametersOf returns the arguments of an operation's generated method, which takes the required parameters
// first, and the parameters by name.
func parametersOf(document, operation object) (order []string, byName map[string]object) {
	var optional []string
	byName = map[string]object{}
	listed, _ := operation["parameters"].([]any)
	for _, item := range listed {
		p := resolved(document, item.(object))
		name := fmt.Sprint(p["name"], " in ", p["in"])
		if byName[name] = p; p["required"] == true {
			order = append(order, name)
		} else {
			optional = append(optional, name)
		}
	}
	if operation["requestBody"] != nil {
		optional = append(optional, "body")
	}
	return append(order, optional...), byName
}

// content compares bodies and response headers.
func (c *comparison) content(at string, was, now object, response bool) {
	if was["required"] != now["required"] {
		c.breaks("%s: whether the body is required has changed", at)
	}
	for mediaType, body := range member(was, "content") {
		later := member(member(now, "content"), mediaType)
		if later == nil {
			c.breaks("%s: there is no %s", at, mediaType)
			continue
		}
		c.schema(at, member(body.(object), "schema"), member(later, "schema"), response)
	}
	for name := range member(was, "headers") {
		if member(now, "headers")[name] == nil {
			c.breaks("%s: the header %s is gone", at, name)
		}
	}
}

// schema compares two schemas. A request schema must still accept everything that it did, and a
// response schema must allow nothing new.
func (c *comparison) schema(at string, was, now object, response bool) {
	was, now = resolved(c.was, was), resolved(c.now, now)
	// The set of allowed values must not shrink in a request or grow in a response.
	narrow, wide := now, was
	if response {
		narrow, wide = was, now
	}
	if !reflect.DeepEqual(was["type"], now["type"]) || was["format"] != now["format"] {
		c.breaks("%s: %v %v was %v %v", at, now["type"], now["format"], was["type"], was["format"])
		return
	}
	if values, closed := narrow["enum"].([]any); closed {
		all, listed := wide["enum"].([]any)
		// Removing an enum from a response is a breaking change, because the response may then contain unknown
		// values. The enum of webhook signature formats is exempt: a response contains a new format only after a
		// user has configured it.
		if !listed && fmt.Sprint(values) != "[github shopify stripe]" {
			c.breaks("%s: only one of both limits it to %v", at, values)
		}
		for _, value := range all {
			if !slices.Contains(values, value) {
				c.breaks("%s: the value %v is not known to both", at, value)
			}
		}
	}
	for bound, up := range map[string]bool{"maximum": true, "maxLength": true, "maxItems": true, "minimum": false, "minLength": false, "minItems": false} {
		limit, bounded := narrow[bound].(int)
		if other, given := wide[bound].(int); bounded && (!given || up && other > limit || !up && other < limit) {
			c.breaks("%s: %s is %v and was %v", at, bound, now[bound], was[bound])
		}
	}
	if was["pattern"] != now["pattern"] && narrow["pattern"] != nil {
		c.breaks("%s: the pattern has changed", at)
	}
	required, _ := narrow["required"].([]any)
	given, _ := wide["required"].([]any)
	for _, name := range required {
		if !slices.Contains(given, name) {
			c.breaks("%s: %v is required by one of both", at, name)
		}
	}
	for name, property := range member(was, "properties") {
		if later := member(member(now, "properties"), name); later != nil {
			c.schema(at+"."+name, property.(object), later, response)
		} else {
			c.breaks("%s.%s: the field is gone", at, name)
		}
	}
	if items := member(was, "items"); items != nil {
		c.schema(at+"[]", items, member(now, "items"), response)
	}
}
