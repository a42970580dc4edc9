package wire

import (
	"encoding/base64"
	"net/http"
	"unsafe"
)

// MaxBatchEntries is the largest number of entries in a batch.
const MaxBatchEntries = 10

// maxItems limits the total number of list and map items in one request. A valid request has a few hundred
// at most.
const maxItems = 2000

// Request has a field for each parameter of any action. The AWS protocols call these parameters members.
// The strings may share memory with the request body, and need not be valid UTF-8.
type Request struct {
	Action  string
	Service Service // selected by the Version parameter
	Entry           // the members that a single request has in common with a batch entry
	TopicMembers

	QueueURL               string
	QueueName              string
	QueueNamePrefix        string
	QueueOwnerAWSAccountID string
	NextToken              string
	MaxResults             Optional[int]
	Attributes             []Pair
	AttributeNames         []string // also holds the MessageSystemAttributeNames
	Tags                   []Pair
	TagKeys                []string
	Entries                []Entry

	MessageAttributeNames   []string
	MaxNumberOfMessages     Optional[int]
	WaitTimeSeconds         Optional[int]
	ReceiveRequestAttemptID Optional[string]

	SourceArn                    string
	DestinationArn               string
	TaskHandle                   string
	MaxNumberOfMessagesPerSecond Optional[int]
}

// Entry describes one message to send, publish, delete or change.
type Entry struct {
	ID                      string
	MessageBody             string
	DelaySeconds            Optional[int]
	MessageAttributes       []Attribute
	MessageSystemAttributes []Attribute
	MessageGroupID          Optional[string]
	MessageDeduplicationID  Optional[string]
	ReceiptHandle           string
	VisibilityTimeout       Optional[int]
	Subject                 Optional[string]
	MessageStructure        string
}

// Optional is a request parameter for which being absent differs from having the zero value.
type Optional[T any] struct {
	Value T
	Set   bool
}

// Or returns the value, or the fallback if the member is absent.
func (o Optional[T]) Or(fallback T) T {
	if o.Set {
		return o.Value
	}
	return fallback
}

// Pair is an item of a map of strings.
type Pair struct{ Key, Value string }

// Attribute is a message attribute. BinaryValue holds raw bytes.
type Attribute struct {
	Name        string
	DataType    string
	StringValue string
	BinaryValue string
	HasList     bool // The attribute has StringListValues or BinaryListValues.
}

// Decode parses a request into r. After an error, r.Action is still set if it could be read. The request's
// Version parameter normally selects the service. If onlyInSQS returns true for the action, the service is
// SQS regardless of Version.
func (r *Request) Decode(p Protocol, from *http.Request, body []byte, onlyInSQS func(action string) bool) *Error {
	d := decoder{protocol: p}
	if p == JSON {
		r.Action = Target(from)
		d.decodeJSON(r, body)
	} else {
		d.decodeForm(r, from.URL.RawQuery, body, onlyInSQS)
	}
	return d.err
}

// value is a member of a request in either protocol. Each method reads the member as one type, and reports
// false if the member has a different type.
type value interface {
	text() (string, bool)
	scalar() (string, bool) // returns the text of a string, a number or a boolean
	integer() (int, bool)
	members(each func(name string, v value)) bool
	items(each func(v value)) bool
	pairs(each func(key string, v value)) bool
}

// decoder assigns values to members, and keeps the first error.
type decoder struct {
	protocol Protocol
	count    int // the total number of list and map items so far
	err      *Error
}

// request decodes the named parameter of an SQS request into r. Each list or map is accepted under two
// names, because the JSON protocol uses the plural and the query protocol uses the singular.
func (d *decoder) request(r *Request, name string, v value) {
	switch name {
	case "QueueUrl":
		r.QueueURL = d.text(name, v)
	case "QueueName":
		r.QueueName = d.text(name, v)
	case "QueueNamePrefix":
		r.QueueNamePrefix = d.text(name, v)
	case "QueueOwnerAWSAccountId":
		r.QueueOwnerAWSAccountID = d.text(name, v)
	case "NextToken":
		r.NextToken = d.text(name, v)
	case "MaxResults":
		r.MaxResults = d.integer(name, v)
	case "Attributes", "Attribute":
		r.Attributes = d.pairs(r.Attributes, name, v, value.scalar)
	case "AttributeNames", "AttributeName", "MessageSystemAttributeNames", "MessageSystemAttributeName":
		r.AttributeNames = d.texts(r.AttributeNames, name, v)
	case "Tags", "tags", "Tag":
		r.Tags = d.pairs(r.Tags, name, v, value.text)
	case "TagKeys", "TagKey":
		r.TagKeys = d.texts(r.TagKeys, name, v)
	case "Entries", "SendMessageBatchRequestEntry", "DeleteMessageBatchRequestEntry", "ChangeMessageVisibilityBatchRequestEntry":
		d.entries(r, name, v, d.entry)
	case "MessageAttributeNames", "MessageAttributeName":
		r.MessageAttributeNames = d.texts(r.MessageAttributeNames, name, v)
	case "MaxNumberOfMessages":
		r.MaxNumberOfMessages = d.integer(name, v)
	case "WaitTimeSeconds":
		r.WaitTimeSeconds = d.integer(name, v)
	case "ReceiveRequestAttemptId":
		r.ReceiveRequestAttemptID = Optional[string]{d.text(name, v), true}
	case "SourceArn":
		r.SourceArn = d.text(name, v)
	case "DestinationArn":
		r.DestinationArn = d.text(name, v)
	case "TaskHandle":
		r.TaskHandle = d.text(name, v)
	case "MaxNumberOfMessagesPerSecond":
		r.MaxNumberOfMessagesPerSecond = d.integer(name, v)
	default:
		d.entry(&r.Entry, name, v)
	}
}

func (d *decoder) entry(e *Entry, name string, v value) {
	switch name {
	case "Id":
		e.ID = d.text(name, v)
	case "MessageBody":
		e.MessageBody = d.text(name, v)
	case "DelaySeconds":
		e.DelaySeconds = d.integer(name, v)
	case "MessageAttributes", "MessageAttribute":
		e.MessageAttributes = d.attributes(e.MessageAttributes, name, v)
	case "MessageSystemAttributes", "MessageSystemAttribute":
		e.MessageSystemAttributes = d.attributes(e.MessageSystemAttributes, name, v)
	case "MessageGroupId":
		e.MessageGroupID = Optional[string]{d.text(name, v), true}
	case "MessageDeduplicationId":
		e.MessageDeduplicationID = Optional[string]{d.text(name, v), true}
	case "ReceiptHandle":
		e.ReceiptHandle = d.text(name, v)
	case "VisibilityTimeout":
		e.VisibilityTimeout = d.integer(name, v)
	}
}

func (d *decoder) entries(r *Request, name string, v value, assign func(*Entry, string, value)) {
	d.expect(name, "a list", v.items(func(item value) {
		if len(r.Entries) == MaxBatchEntries {
			d.fail(errTooManyEntries)
			return
		}
		var e Entry
		d.expect(name, "a list of objects", item.members(func(name string, v value) { assign(&e, name, v) }))
		r.Entries = append(r.Entries, e)
	}))
}

func (d *decoder) attributes(to []Attribute, name string, v value) []Attribute {
	d.expect(name, "a map", v.pairs(func(key string, item value) {
		if !d.admit() {
			return
		}
		a := Attribute{Name: key}
		d.expect(name, "a map of objects", item.members(func(name string, v value) { d.attribute(&a, name, v) }))
		to = append(to, a)
	}))
	return to
}

func (d *decoder) attribute(a *Attribute, name string, v value) {
	switch name {
	case "DataType":
		a.DataType = d.text(name, v)
	case "StringValue":
		a.StringValue = d.text(name, v)
	case "BinaryValue":
		raw, err := base64.StdEncoding.DecodeString(d.text(name, v))
		d.expect(name, "in base64", err == nil)
		a.BinaryValue = string(raw)
	case "StringListValues", "StringListValue", "BinaryListValues", "BinaryListValue":
		d.expect(name, "a list", v.items(func(value) { a.HasList = true }))
	}
}

func (d *decoder) text(name string, v value) string {
	text, ok := v.text()
	d.expect(name, "a single string", ok)
	return text
}

func (d *decoder) integer(name string, v value) Optional[int] {
	n, ok := v.integer()
	d.expect(name, "a 32-bit integer", ok)
	return Optional[int]{n, true}
}

func (d *decoder) texts(to []string, name string, v value) []string {
	d.expect(name, "a list", v.items(func(item value) {
		if d.admit() {
			text, ok := item.text()
			d.expect(name, "a list of strings", ok)
			to = append(to, text)
		}
	}))
	return to
}

func (d *decoder) pairs(to []Pair, name string, v value, read func(value) (string, bool)) []Pair {
	d.expect(name, "a map", v.pairs(func(key string, item value) {
		if d.admit() {
			text, ok := read(item)
			d.expect(name, "a map of strings", ok)
			to = append(to, Pair{key, text})
		}
	}))
	return to
}

var (
	errTooManyEntries = tooManyEntries.Errorf("A batch can have at most %d entries. Nothing was changed. Split the batch.", MaxBatchEntries)
	errTooManyItems   = InvalidParameterValue.Errorf("The request has more than %d parameters. Nothing was changed.", maxItems)
)

// admit counts an item, and reports whether decoding continues.
func (d *decoder) admit() bool {
	if d.count++; d.count > maxItems {
		d.fail(errTooManyItems)
	}
	return d.err == nil
}

func (d *decoder) expect(name, what string, ok bool) {
	if ok || d.err != nil {
		return
	}
	kind := InvalidParameterValue
	if d.protocol == JSON {
		kind = malformedJSON
	}
	d.err = kind.Errorf("The parameter %s must be %s. Nothing was changed.", name, what)
}

func (d *decoder) fail(err *Error) {
	if d.err == nil {
		d.err = err
	}
}

// asString converts without a copy, so the caller must never change the bytes.
func asString(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
