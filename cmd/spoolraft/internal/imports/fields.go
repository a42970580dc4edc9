package imports

import (
	"cmp"
	"encoding/base64"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi"
	"github.com/spoolraft/spoolraft/internal/duetime"
	"github.com/spoolraft/spoolraft/internal/jsonscan"
)

// field is a member of an item's JSON object.
type field struct {
	name       string
	quotedName jsontext.Value
	value      jsontext.Value
}

// deliveryFields describe an exported message's state in its old queue. An import ignores them.
var deliveryFields = []string{
	"id", "state", "retries", "createdAt", "visibleAt", "expiresAt", "lease", "leaseExpiresAt", "reason", "movedFrom", "topic", "publishId",
	"stableId", "firstId", "firstCreatedAt",
}

// exportedID matches the message id by which an item is known to come from export, recv or peek.
var exportedID = regexp.MustCompile(`^\d+-\d+$`)

// itemOf decodes an item, and validates it by the API's rules, with two exceptions. An exported message may have the
// fields in deliveryFields. A deduplication key may be any text, because [HashKey] hashes a key that the
// API would reject.
func itemOf(fields []field) (batchItem, error) {
	var item batchItem
	var typeErr error
	for i := range fields {
		if fields[i].name == "attributesOmitted" {
			return item, errors.New("the export lacks this message's attributes; export the queue with recv --json --count 1000 --per-group 1000, or remove attributesOmitted to import it without them")
		}
		typeErr = cmp.Or(typeErr, item.set(&fields[i]))
	}
	if exportedID.MatchString(item.id) {
		fields = slices.DeleteFunc(fields, func(f field) bool { return slices.Contains(deliveryFields, f.name) })
	}
	return item, cmp.Or(httpapi.CheckSendItem(objectOf(fields)), typeErr)
}

// standIn replaces a text that needs no further check, so that the API's rules neither reject it nor read it again.
var standIn = jsontext.Value(`"valid"`)

// set stores a field in the item, and may replace its value with standIn. It reports only the mistakes that the API's
// rules overlook. After any other mistake, the item is meaningless.
func (item *batchItem) set(f *field) error {
	switch f.name {
	case "payload":
		payload, err := jsontext.AppendUnquote(nil, f.value)
		item.Payload = payload
		if err == nil {
			f.value = standIn
		}
	case "payloadBase64":
		item.Payload, _ = base64.StdEncoding.DecodeString(f.text())
	case "provenance":
		item.Provenance, _ = base64.StdEncoding.DecodeString(f.text())
	case "dedupString":
		key, isUnicode := jsonscan.Text(string(f.value))
		item.Key = key
		if isUnicode && strings.TrimSpace(key) != "" {
			f.value = standIn
		}
	case "dedupHash":
		item.KeyHash = f.text()
	case "delaySeconds":
		seconds, _ := strconv.Atoi(string(f.value))
		item.Delay = time.Duration(seconds) * time.Second
	case "deliverAt":
		item.DeliverAt, _ = duetime.Parse(f.text())
	case "priority":
		item.Priority, _ = strconv.Atoi(string(f.value))
	case "group":
		item.Group = f.text()
	case "tenant":
		item.Tenant = f.text()
	case "attributes":
		item.Attributes = f.texts()
	case "traceparent":
		item.Traceparent = fsm.ParseTraceContext(f.text()).String() // The batch format ignores a malformed traceparent.
		return f.checkText()
	case "id":
		item.id = f.text()
		return f.checkText()
	case "visibleAt":
		if !f.isEmpty() {
			item.visibleAt, item.visibleAtErr = duetime.Parse(f.text())
		}
	case "retries":
		retries, _ := strconv.ParseFloat(strings.Trim(string(f.value), `"`), 64) // A spreadsheet may have turned the number into text.
		item.retried = retries > 0
	case "reason":
		item.hasReason = !f.isEmpty()
		return f.checkText()
	case "state":
		item.isFailed = f.text() == "failed"
	case "movedFrom":
		item.wasMoved = !f.isNull()
	case "topic":
		item.hasTopic = !f.isNull()
	}
	return nil
}

func (f field) isNull() bool { return string(f.value) == "null" }

func (f field) isEmpty() bool { return f.isNull() || string(f.value) == `""` }

func (f field) text() string { return unquote(f.value) }

func (f field) checkText() error {
	if f.value.Kind() != '"' && !f.isNull() {
		return fmt.Errorf("the field %s must be a string", f.name)
	}
	return nil
}

// texts returns the members of an object of strings.
func (f field) texts() map[string]string {
	texts := map[string]string{}
	for quoted, value := range jsonscan.Members(string(f.value)) {
		name, _ := jsonscan.Text(quoted)
		texts[name], _ = jsonscan.Text(value)
	}
	return texts
}

// unquote decodes a string, and repairs its invalid Unicode. It returns "" for a value of another type.
func unquote(value jsontext.Value) string {
	text, _ := jsontext.AppendUnquote(nil, value)
	return string(text)
}

func objectOf(fields []field) []byte {
	object := []byte{'{'}
	for i, f := range fields {
		if i > 0 {
			object = append(object, ',')
		}
		object = append(object, f.quotedName...)
		object = append(object, ':')
		object = append(object, f.value...)
	}
	return append(object, '}')
}
