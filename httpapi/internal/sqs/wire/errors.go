package wire

import (
	"fmt"
	"net/http"
	"strconv"
)

// Kind is one of the API's errors. Clients select their exception types by Shape or by Code.
type Kind struct {
	Shape   string // the error's name in the JSON protocol
	Code    string // the error's name in the query protocol
	Status  int
	Outcome string // the label in metrics and logs; it equals the label of the same error in the native /v1 API, if there is one
}

const legacy = "AWS.SimpleQueueService."

// The errors of the SQS API model.
var (
	QueueDoesNotExist        = &Kind{"QueueDoesNotExist", legacy + "NonExistentQueue", 400, "queue_not_found"}
	QueueNameExists          = &Kind{"QueueNameExists", "QueueAlreadyExists", 400, "queue_exists"}
	QueueDeletedRecently     = &Kind{"QueueDeletedRecently", legacy + "QueueDeletedRecently", 400, "queue_deleting"}
	BatchEntryIdsNotDistinct = &Kind{"BatchEntryIdsNotDistinct", legacy + "BatchEntryIdsNotDistinct", 400, "bad_request"}
	BatchRequestTooLong      = &Kind{"BatchRequestTooLong", legacy + "BatchRequestTooLong", 400, "payload_too_large"}
	EmptyBatchRequest        = &Kind{"EmptyBatchRequest", legacy + "EmptyBatchRequest", 400, "bad_request"}
	InvalidBatchEntryID      = &Kind{"InvalidBatchEntryId", legacy + "InvalidBatchEntryId", 400, "bad_request"}
	tooManyEntries           = &Kind{"TooManyEntriesInBatchRequest", legacy + "TooManyEntriesInBatchRequest", 400, "bad_request"}
	UnsupportedOperation     = &Kind{"UnsupportedOperation", legacy + "UnsupportedOperation", 400, "bad_request"}
	ReceiptHandleIsInvalid   = &Kind{"ReceiptHandleIsInvalid", "ReceiptHandleIsInvalid", 404, "invalid_token"}
	ResourceNotFound         = &Kind{"ResourceNotFoundException", "ResourceNotFoundException", 404, "resource_not_found"}
	InvalidAddress           = &Kind{"InvalidAddress", "InvalidAddress", 404, "path_not_found"}
	OverLimit                = &Kind{"OverLimit", "OverLimit", 403, "over_limit"}
	RequestThrottled         = &Kind{"RequestThrottled", "RequestThrottled", 403, "spool_full"}
	InvalidAttributeName     = &Kind{"InvalidAttributeName", "InvalidAttributeName", 400, "bad_request"}
	InvalidAttributeValue    = &Kind{"InvalidAttributeValue", "InvalidAttributeValue", 400, "bad_request"}
	InvalidMessageContents   = &Kind{"InvalidMessageContents", "InvalidMessageContents", 400, "bad_request"}
)

// The errors that all AWS services have in common.
var (
	InvalidParameterValue      = &Kind{"InvalidParameterValueException", "InvalidParameterValue", 400, "bad_request"}
	MissingParameter           = &Kind{"MissingRequiredParameterException", "MissingParameter", 400, "bad_request"}
	InvalidAction              = &Kind{"InvalidAction", "InvalidAction", 400, "bad_request"}
	UnknownOperation           = &Kind{"UnknownOperationException", "UnknownOperationException", 404, "path_not_found"}
	malformedJSON              = &Kind{"SerializationException", "SerializationException", 400, "bad_request"}
	malformedQuery             = &Kind{"MalformedQueryString", "MalformedQueryString", 400, "bad_request"}
	MalformedRequest           = &Kind{"MalformedHttpRequestException", "MalformedHttpRequestException", 400, "bad_request"}
	MethodNotAllowed           = &Kind{"MethodNotAllowed", "MethodNotAllowed", 405, "method_not_allowed"}
	RequestTimeout             = &Kind{"RequestTimeoutException", "RequestTimeout", 408, "body_timeout"}
	RequestTooLarge            = &Kind{"RequestEntityTooLargeException", "RequestEntityTooLarge", 413, "payload_too_large"}
	AccessDenied               = &Kind{"AccessDeniedException", "AccessDenied", 403, "forbidden"}
	IncompleteSignature        = &Kind{"IncompleteSignatureException", "IncompleteSignature", 400, "unauthenticated"}
	SignatureDoesNotMatch      = &Kind{"InvalidSignatureException", "SignatureDoesNotMatch", 403, "unauthenticated"}
	InvalidClientTokenID       = &Kind{"UnrecognizedClientException", "InvalidClientTokenId", 403, "unauthenticated"}
	MissingAuthenticationToken = &Kind{"MissingAuthenticationTokenException", "MissingAuthenticationToken", 403, "unauthenticated"}
	internalFailure            = &Kind{"InternalFailure", "InternalFailure", 500, "operation_unconfirmed"}
	ServiceUnavailable         = &Kind{"ServiceUnavailable", "ServiceUnavailable", 503, "unavailable"}
)

// Error is the failure of a request or of a batch entry. Errors may be shared, and must not
// be changed.
type Error struct {
	*Kind
	Message string
}

// ErrUnconfirmed says that the cluster does not know the outcome of a request.
var ErrUnconfirmed = &Error{internalFailure,
	"The outcome of this request is unknown: it may have been applied, or may still be. Retry it."}

// Unavailable says that the cluster did not apply a request, and why.
func Unavailable(cause string) *Error {
	return ServiceUnavailable.Errorf("The cluster is unavailable because %s. The request was not applied and never will be. Retry it.", cause)
}

// Errorf returns an error of this kind.
func (k *Kind) Errorf(format string, args ...any) *Error {
	return &Error{k, fmt.Sprintf(format, args...)}
}

// Quote prepares a client's text for an error message: it is shortened and escaped.
func Quote(text string) string {
	const most = 100
	if len(text) > most {
		return strconv.Quote(text[:most]) + "..."
	}
	return strconv.Quote(text)
}

// SenderFault reports whether the request, rather than the server, caused the error.
func (k *Kind) SenderFault() bool { return k.Status < http.StatusInternalServerError }

// retried reports whether SDKs retry a request that fails in this way.
func (k *Kind) retried() bool {
	return !k.SenderFault() || k.Code == RequestThrottled.Code || k.Code == throttling.Code
}

// retryAfterMs is the value of the X-Amz-Retry-After header, which tells an AWS SDK how long to wait
// before a retry. An SDK gives up after three attempts, so the waits must be long enough for the cluster
// to elect a leader before the last attempt.
const retryAfterMs = "1000"

// Encode adds the error's response headers to header, and returns the response body. The caller must first
// convert the error for the protocol p with [Error.In].
func (e *Error) Encode(p Protocol, header http.Header, requestID string) []byte {
	fault := "Receiver"
	if e.SenderFault() {
		fault = "Sender"
	}
	if e.retried() {
		header.Set("X-Amz-Retry-After", retryAfterMs)
	}
	w := &Response{protocol: p}
	if p == JSON {
		header.Set("X-Amzn-Query-Error", e.Code+";"+fault)
		w.b = append(w.b, '{')
		w.Text("__type", "com.amazonaws.sqs#"+e.Shape)
		w.Text("message", e.Message)
		return append(w.b, '}')
	}
	if p == Query && e.Kind == UnknownOperation { // AWS reports a missing action in this shorter format.
		w.open(e.Shape, "")
		w.Text("Message", e.Message)
		w.close(e.Shape, "")
		return w.b
	}
	w.openRoot("Error")
	w.open("Error", "")
	w.Text("Type", fault)
	w.Text("Code", e.Code)
	w.Text("Message", e.Message)
	if p == Query {
		w.b = append(w.b, "<Detail/>"...)
	}
	w.close("Error", "")
	w.Text("RequestId", requestID)
	return w.closeRoot("Error")
}
