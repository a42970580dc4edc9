package batch

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/format"
	"github.com/spoolraft/spoolraft/httpapi/internal/input"
	"github.com/spoolraft/spoolraft/internal/jsonscan"
)

// jsonEncoding is the encoding for people and scripts: {"items": [...]}.
type jsonEncoding struct{}

func (jsonEncoding) MediaType() string { return JSONType }

var payloadEncoding = base64.StdEncoding.Strict()

// eachJSONItem calls read at the start of each item in a body, and read must consume that item.
func eachJSONItem(body string, read func(*jsonscan.Reader)) error {
	body = input.TrimByteOrderMark(body)
	r := jsonscan.Open(body)
	defer r.Close()
	if err := readItems(r, read); err != nil {
		return cmp.Or(input.CheckJSON(body), err) // A syntax error explains any other.
	}
	if !r.Take('}') || !r.Ended() {
		return input.NotJSON(body)
	}
	return nil
}

func readItems(r *jsonscan.Reader, read func(*jsonscan.Reader)) error {
	if !r.Take('{') {
		return input.Errorf("The body must be a JSON object with the field items")
	}
	count := 0
	for given := false; r.More(); given = true {
		name, _ := jsonscan.Text(r.Next())
		if name != "items" {
			return input.UnknownField(name)
		}
		if given {
			return input.Errorf("The field items is given more than once")
		}
		if !r.Take('[') {
			return input.Errorf("The field items must be an array")
		}
		for ; r.More(); count++ {
			if count == MaxItems {
				return errItemCount
			}
			read(r)
		}
		r.Take(']')
	}
	if count == 0 {
		return errItemCount
	}
	return nil
}

// guessItems returns a capacity for the items of a body, from a text that each of them usually has once.
func guessItems(body, inEach string) int { return min(strings.Count(body, inEach), MaxItems) }

func (jsonEncoding) DecodeSends(body string) ([]Send, error) { return decodeSends(body, sendFields) }

func (jsonEncoding) DecodeAckAndSends(body string) ([]Send, error) {
	return decodeSends(body, ackAndSendFields)
}

func decodeSends(body string, fields []string) ([]Send, error) {
	items := make([]Send, 0, guessItems(body, `"payload`))
	err := eachJSONItem(body, func(r *jsonscan.Reader) {
		items = append(items, Send{})
		item, start := &items[len(items)-1], r.InputOffset()
		if err := item.readJSON(r, fields); err != nil {
			*item = Send{GroupKey: groupKeyOfJSON(r.Since(start)), Err: err}
		}
	})
	if err != nil {
		return nil, err
	}
	return items, nil
}

// CheckSend validates one send item in JSON. The text may be malformed.
func CheckSend(item []byte) error {
	if !json.Valid(item) {
		return errors.New("the item is not valid JSON")
	}
	r := jsonscan.Open(input.AsString(item))
	defer r.Close()
	return new(Send).readJSON(r, sendFields)
}

// groupKeyOfJSON returns the [fsm.GroupKey] of an item that failed validation.
func groupKeyOfJSON(item string) string {
	var tenant, group string
	for quoted, value := range jsonscan.Members(item) {
		name, _ := jsonscan.Text(quoted)
		switch {
		case name == "tenant" && tenant == "":
			tenant, _ = jsonscan.Text(value)
		case name == "group" && group == "":
			group, _ = jsonscan.Text(value)
		}
	}
	return fsm.GroupKey(tenant, group)
}

var (
	messageFields    = []string{"payload", "payloadBase64", "dedupString", "dedupHash", "delaySeconds", "traceparent", "attributes", "group", "tenant", "deliverAt", "priority"}
	sendFields       = slices.Concat(messageFields, []string{"provenance"})
	ackAndSendFields = slices.Concat(messageFields, []string{"lease"})
)

func (item *Send) readJSON(r *jsonscan.Reader, fields []string) error {
	payloads := 0
	var tenant, group string
	var attributes map[string]string
	err := input.NextObject("item", r, fields, func(field int, value string) error {
		var ok bool
		switch name := fields[field]; name {
		case "payload", "payloadBase64":
			payloads++
			return readPayload(name, value, &item.Payload)
		case "provenance":
			if item.Provenance, ok = jsonBase64(value); !ok {
				return input.Errorf("The field provenance of the item must be the string that spoolraft export wrote")
			}
		case "lease":
			item.Lease, _ = jsonscan.Text(value) // A value that is not a string yields "", which is an invalid lease.
		case "delaySeconds":
			return item.SetDelay(itemDelay, "deliverAt", value)
		case "priority":
			return input.Priority(itemPriority, value, &item.Priority)
		case "deliverAt":
			return item.SetDeliverAtJSON(itemDeliverAt, value)
		case "attributes":
			var err error
			attributes, err = input.Attributes(itemAttributes, value)
			return err
		case "group":
			group, _ = jsonscan.Text(value)
			return input.CheckGroup(itemGroup, group)
		case "tenant":
			tenant, _ = jsonscan.Text(value)
			return input.CheckTenant(itemTenant, tenant)
		case "traceparent":
			text, _ := jsonscan.Text(value) // A malformed trace context is ignored.
			item.Trace = fsm.ParseTraceContext(text)
		default:
			return item.setKeyJSON(name, value)
		}
		return nil
	})
	if err == nil && payloads != 1 {
		err = input.Errorf("An item must have exactly one of payload and payloadBase64")
	}
	if err == nil {
		err = item.CheckDue()
	}
	if err == nil {
		err = item.SetEnvelope(itemAttributes, group, attributes)
	}
	if err == nil && tenant != "" {
		err = item.SetTenant(itemTenant, tenant)
	}
	item.GroupKey = fsm.GroupKey(tenant, group)
	return err
}

// setKeyJSON reads the field dedupString or dedupHash.
func (item *Send) setKeyJSON(name, value string) error {
	if item.Keyed {
		return errTwoKeys
	}
	key, ok := jsonscan.Text(value)
	if !ok {
		return input.Errorf("The field %s of the item must be a string", name)
	}
	if name == "dedupHash" {
		return item.SetDedupHash("field dedupHash of the item", key)
	}
	return item.SetDedupString(itemDedupString, key)
}

// readPayload reads the field payload or payloadBase64.
func readPayload(name, value string, to *string) error {
	var ok bool
	if name == "payloadBase64" {
		*to, ok = jsonBase64(value)
		if !ok {
			return input.Errorf("The field payloadBase64 of the item must be a string in base64, padded and on one line")
		}
		return nil
	}
	*to, ok = jsonscan.Text(value)
	if !ok {
		return input.Errorf("The field payload of the item must be a string of valid Unicode; use payloadBase64 for binary data")
	}
	return nil
}

func jsonBase64(value string) (string, bool) {
	text, ok := jsonscan.Text(value)
	if !ok {
		return "", false
	}
	payload := make([]byte, payloadEncoding.DecodedLen(len(text)))
	n, err := payloadEncoding.Decode(payload, []byte(text))
	// The base64 decoder silently skips line breaks. Comparing the lengths rejects a text that contains them.
	if err != nil || payloadEncoding.EncodedLen(n) != len(text) {
		return "", false
	}
	return input.AsString(payload[:n]), true
}

func (jsonEncoding) DecodeSettlements(body string) ([]Settlement, error) {
	items := make([]Settlement, 0, guessItems(body, `"lease"`))
	err := eachJSONItem(body, func(r *jsonscan.Reader) {
		items = append(items, Settlement{})
		item := &items[len(items)-1]
		item.Err = item.readJSON(r)
	})
	if err != nil {
		return nil, err
	}
	return items, nil
}

var settleFields = []string{"lease", "op", "delaySeconds", "reason", "leaseSeconds", "payload", "payloadBase64"}

func (item *Settlement) readJSON(r *jsonscan.Reader) error {
	err := input.NextObject("item", r, settleFields, func(field int, value string) error {
		switch settleFields[field] {
		case "lease":
			item.Lease, _ = jsonscan.Text(value) // A value that is not a string yields "", which is an invalid lease.
		case "op":
			name, _ := jsonscan.Text(value)
			for code, o := range settleOps {
				if o.op != 0 && o.name == name {
					item.setOp(code)
				}
			}
		case "reason":
			if value[0] != '"' {
				return input.Errorf("The field reason of the item must be a string")
			}
			item.hasReason = true
			item.Reason = fsm.CleanReason(strings.Clone(jsonscan.Repaired(value))) // Malformed Unicode must not fail the item.
		case "payload", "payloadBase64":
			if item.HasPayload {
				return input.Errorf("The item has both payload and payloadBase64, but only one is allowed")
			}
			item.HasPayload = true
			return readPayload(settleFields[field], value, &item.Payload)
		case "leaseSeconds":
			return input.Number(itemLeaseSeconds, value, 1, fsm.MaxLeaseTimeoutSeconds, &item.LeaseSeconds)
		default:
			item.HasDelay = true
			return input.Number(itemDelay, value, 0, fsm.MaxDelaySeconds, &item.DelaySeconds)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return item.check()
}

func (jsonEncoding) EncodeResults(results []Result) []byte {
	b := make([]byte, 0, 64+64*len(results))
	b = append(b, `{"items":[`...)
	for i := range results {
		if i > 0 {
			b = append(b, ',')
		}
		b = results[i].appendJSON(b)
	}
	return append(b, "]}\n"...)
}

func (r *Result) appendJSON(b []byte) []byte {
	b = append(b, `{"status":`...)
	b = strconv.AppendInt(b, int64(r.Status), 10)
	if r.ID.Message != 0 {
		b = append(b, `,"id":"`...)
		b = append(format.AppendID(b, r.ID), '"')
	}
	if r.Handle != "" {
		b = append(append(append(b, `,"handle":"`...), r.Handle...), '"')
	}
	if r.ResultToken != "" {
		b = append(append(append(b, `,"resultToken":"`...), r.ResultToken...), '"')
	}
	if r.HasCopies {
		b = strconv.AppendInt(append(b, `,"copies":`...), int64(r.Copies), 10)
	}
	if r.LeaseExpiresAtMs != 0 {
		b = append(format.AppendTime(append(b, `,"leaseExpiresAt":"`...), r.LeaseExpiresAtMs), '"')
	}
	if f := r.Failure; f != nil {
		b = f.appendJSON(b)
	}
	return append(b, '}')
}

func (f *Failure) appendJSON(b []byte) []byte {
	if f.Kind != "" {
		b = append(append(append(b, `,"kind":"`...), f.Kind...), '"')
	}
	b = jsonscan.AppendText(append(b, `,"message":`...), f.Message)
	if f.Details != nil {
		b = append(append(b, `,"details":`...), f.detailsJSON()...)
	}
	if f.RetryAfterSeconds > 0 {
		b = append(b, `,"retryAfterSeconds":`...)
		b = strconv.AppendInt(b, f.RetryAfterSeconds, 10)
	}
	return b
}

func (jsonEncoding) EncodeDeliveries(deliveries []Delivery, reserve func(bytes int) bool) Pieces {
	size := 64
	for i := range deliveries {
		size += deliveries[i].estimateJSON()
	}
	if !reserve(size) {
		return nil
	}
	b := append(make([]byte, 0, size), `{"items":[`...)
	for i := range deliveries {
		if i > 0 {
			b = append(b, ',')
		}
		b = deliveries[i].appendJSON(b)
	}
	return Pieces{input.AsString(append(b, "]}\n"...))}
}

// estimateJSON returns approximately how many bytes appendJSON appends. Because of escapes, the JSON can
// be six times as large as the message.
func (d *Delivery) estimateJSON() int {
	size := 295 + jsonscan.TextLen(d.Envelope.Group()) + jsonscan.TextLen(d.Envelope.Tenant()) + jsonscan.TextLen(d.Reason)
	for name, value := range d.Envelope.Attributes() {
		size += jsonscan.TextLen(name) + jsonscan.TextLen(value) + len(":,")
	}
	if utf8.ValidString(d.Payload) {
		return size + jsonscan.TextLen(d.Payload)
	}
	return size + payloadEncoding.EncodedLen(len(d.Payload))
}

func (d *Delivery) appendJSON(b []byte) []byte {
	b = append(b, `{"id":"`...)
	b = format.AppendID(b, d.ID)
	b = append(append(append(b, `","lease":"`...), d.Lease...), '"')
	if d.LeaseExpiresAtMs != 0 {
		b = append(format.AppendTime(append(b, `,"leaseExpiresAt":"`...), d.LeaseExpiresAtMs), '"')
	}
	return appendMessageJSON(b, d.Delivery)
}

// appendMessageJSON appends the fields that deliveries and exports share, and ends the object.
func appendMessageJSON(b []byte, d *fsm.Delivery) []byte {
	b = append(b, `,"retries":`...)
	b = strconv.AppendUint(b, uint64(d.Retries), 10)
	if d.CreatedAtMs != 0 {
		b = append(format.AppendTime(append(b, `,"createdAt":"`...), d.CreatedAtMs), '"')
	}
	if d.StableID != (fsm.StableID{}) {
		b = append(b, `,"stableId":"`...)
		b, _ = format.StableUUID(d.StableID).AppendText(b) // It cannot fail.
		b = append(b, '"')
	}
	if first := d.First; first != nil {
		b = format.AppendID(append(b, `,"firstId":"`...), first.ID)
		b = append(format.AppendTime(append(b, `","firstCreatedAt":"`...), first.AtMs), '"')
	}
	if attributes := d.Envelope.Attributes(); attributes != nil {
		b = format.AppendAttributes(append(b, `,"attributes":`...), attributes)
	}
	if group := d.Publication.GroupOf(d.Envelope); group != "" {
		b = jsonscan.AppendText(append(b, `,"group":`...), group)
	}
	if tenant := d.Envelope.Tenant(); tenant != "" {
		b = jsonscan.AppendText(append(b, `,"tenant":`...), tenant)
	}
	if d.Priority > 0 {
		b = strconv.AppendUint(append(b, `,"priority":`...), uint64(d.Priority), 10)
	}
	if d.Reason != "" {
		b = jsonscan.AppendText(append(b, `,"reason":`...), d.Reason)
	}
	if d.Origin != nil {
		b = append(append(b, `,"movedFrom":`...), format.OriginJSON(d.Origin)...)
	}
	if p := d.Publication; p != nil {
		b = jsonscan.AppendText(append(b, `,"topic":`...), p.Topic)
		b = append(format.AppendID(append(b, `,"publishId":"`...), p.ID), '"')
	}
	if d.Trace != (fsm.TraceContext{}) {
		b = append(append(append(b, `,"traceparent":"`...), d.Trace.String()...), '"')
	}
	if utf8.ValidString(d.Payload) {
		b = jsonscan.AppendText(append(b, `,"payload":`...), d.Payload)
	} else {
		b = append(b, `,"payloadBase64":"`...)
		b = append(payloadEncoding.AppendEncode(b, []byte(d.Payload)), '"')
	}
	return append(b, '}')
}
