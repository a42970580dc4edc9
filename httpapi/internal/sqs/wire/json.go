package wire

import (
	"encoding/json"
	"strconv"

	"github.com/spoolraft/spoolraft/internal/jsonscan"
)

var errNotAnObject = malformedJSON.Errorf("The request body must be a JSON object in UTF-8. Nothing was changed.")

func (d *decoder) decodeJSON(r *Request, body []byte) {
	if len(body) == 0 {
		return
	}
	if !json.Valid(body) || !jsonValue(asString(body)).members(func(name string, v value) { d.request(r, name, v) }) {
		d.fail(errNotAnObject)
	}
}

// jsonValue is the raw text of a JSON value that is known to be valid.
type jsonValue string

// notText replaces a JSON string that is not valid Unicode, such as half of a surrogate pair. The
// replacement is invalid UTF-8, so the request field that holds it fails validation later. The client then
// gets the error for that specific field.
const notText = "\xff"

func (v jsonValue) text() (string, bool) {
	if text, ok := jsonscan.Text(string(v)); ok {
		return text, true
	}
	return notText, v[0] == '"'
}

func (v jsonValue) scalar() (string, bool) {
	if v[0] == '"' {
		return v.text()
	}
	return string(v), v[0] != '{' && v[0] != '['
}

func (v jsonValue) integer() (int, bool) {
	n, err := strconv.ParseInt(string(v), 10, 32)
	return int(n), err == nil
}

func (v jsonValue) members(each func(string, value)) bool {
	for quoted, member := range jsonscan.Members(string(v)) {
		if member != "null" {
			name, _ := jsonValue(quoted).text()
			each(name, jsonValue(member))
		}
	}
	return jsonscan.Kind(string(v)) == '{'
}

func (v jsonValue) items(each func(value)) bool {
	for item := range jsonscan.Elements(string(v)) {
		if item != "null" {
			each(jsonValue(item))
		}
	}
	return jsonscan.Kind(string(v)) == '['
}

func (v jsonValue) pairs(each func(string, value)) bool { return v.members(each) }
