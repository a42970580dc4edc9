package faulttest

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
)

// consumerRequest is a request of the native API or of SQS.
type consumerRequest struct {
	*http.Request
	body []byte
}

func (r consumerRequest) isNative() bool { return strings.HasPrefix(r.URL.Path, "/v1/") }

// action returns the last segment of a native request's path, or the name of an SQS action.
func (r consumerRequest) action() string {
	if r.isNative() {
		return path.Base(r.URL.Path)
	}
	if name, ok := strings.CutPrefix(r.Header.Get("X-Amz-Target"), "AmazonSQS."); ok {
		return name
	}
	form, _ := url.ParseQuery(r.URL.RawQuery + "&" + string(r.body)) // The node rejects a malformed request.
	return form.Get("Action")
}

func (r consumerRequest) receivesFrom(queue string) bool {
	switch r.action() {
	case "recv", "recv-batch":
		return path.Base(path.Dir(r.URL.Path)) == queue && r.URL.Query().Get("leasesOnly") != "true"
	case "ReceiveMessage":
		return strings.Contains(r.RequestURI+string(r.body), sqsName(queue))
	}
	return false
}

// delivers reports whether the response to a receive has messages.
func (r consumerRequest) delivers(status int, response []byte) bool {
	return status == http.StatusOK && (r.isNative() || bytes.Contains(response, []byte("ReceiptHandle")))
}

// acks reports whether the request removes a message. A renewal or a nack does not.
func (r consumerRequest) acks() bool {
	switch r.action() {
	case "ack", "ack-and-send", "ack-and-send-batch", "discard", "DeleteMessage", "DeleteMessageBatch":
		return true
	case "settle-batch", "recv-batch":
		type item struct{ Op string }
		var batch struct{ Items []item }
		if json.Unmarshal(r.body, &batch) != nil {
			return binaryBatchAcks(r.body)
		}
		return slices.ContainsFunc(batch.Items, func(it item) bool { return it.Op == "ack" || it.Op == "discard" })
	}
	return false
}

// binaryBatchAcks reads the operations of a batch of settlements. See httpapi/internal/batch/FORMAT.md.
func binaryBatchAcks(batch []byte) bool {
	const headerBytes, opAck, opDiscard = 2, 1, 5
	rest := bytes.NewBuffer(batch)
	rest.Next(headerBytes)
	count, _ := binary.ReadUvarint(rest) // After an error, no item can be read either.
	for range count {
		size, err := binary.ReadUvarint(rest)
		if err != nil || size == 0 || size > uint64(rest.Len()) {
			return false
		}
		if op := rest.Next(int(size))[0]; op == opAck || op == opDiscard {
			return true
		}
	}
	return false
}
