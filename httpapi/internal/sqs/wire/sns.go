package wire

import "strings"

// Service is one of the AWS services that share the listener.
type Service uint8

// The services.
const (
	SQS Service = iota
	SNS
	STS
)

// String returns the name that the service has in signatures and ARNs.
func (s Service) String() string { return [...]string{SQS: "sqs", SNS: "sns", STS: "sts"}[s] }

// ServiceNamed returns the service with the given name, or SQS if the name is unknown.
func ServiceNamed(name string) Service {
	for _, s := range [...]Service{SNS, STS} {
		if s.String() == name {
			return s
		}
	}
	return SQS
}

// serviceOfVersion maps the parameter Version to a service. Any other value selects SQS.
var serviceOfVersion = map[string]Service{"2010-03-31": SNS, "2011-06-15": STS}

// For returns the protocol of the response to a request that was sent to the service s in the protocol p.
// JSON stays JSON, and each service has its own variant of the query protocol.
func (p Protocol) For(s Service) Protocol {
	if p == JSON {
		return p
	}
	return [...]Protocol{SQS: p, SNS: SNSQuery, STS: STSQuery}[s]
}

// TopicMembers holds the members that only the actions of SNS have.
type TopicMembers struct {
	TopicName            string
	TopicArn             string // also holds the ResourceArn member
	TargetArn            string
	PhoneNumber          string
	SubscriptionArn      string
	SubscriptionProtocol string
	Endpoint             string
	Attribute            Pair // the AttributeName and AttributeValue members
	DataProtectionPolicy string
}

// snsRequest assigns one member of a request to SNS.
func (d *decoder) snsRequest(r *Request, name string, v value) {
	switch name {
	case "Name":
		r.TopicName = d.text(name, v)
	case "TopicArn", "ResourceArn":
		r.TopicArn = d.text(name, v)
	case "TargetArn":
		r.TargetArn = d.text(name, v)
	case "PhoneNumber":
		r.PhoneNumber = d.text(name, v)
	case "SubscriptionArn":
		r.SubscriptionArn = d.text(name, v)
	case "Protocol":
		r.SubscriptionProtocol = d.text(name, v)
	case "Endpoint":
		r.Endpoint = d.text(name, v)
	case "AttributeName":
		r.Attribute.Key = d.text(name, v)
	case "AttributeValue":
		r.Attribute.Value = d.text(name, v)
	case "DataProtectionPolicy":
		r.DataProtectionPolicy = d.text(name, v)
	case "PublishBatchRequestEntries":
		d.entries(r, name, v, d.snsEntry)
	case "Attributes", "Tags", "TagKeys", "NextToken":
		d.request(r, name, v)
	default:
		d.snsEntry(&r.Entry, name, v)
	}
}

func (d *decoder) snsEntry(e *Entry, name string, v value) {
	switch name {
	case "Message":
		e.MessageBody = d.text(name, v)
	case "Subject":
		e.Subject = Optional[string]{d.text(name, v), true}
	case "MessageStructure":
		e.MessageStructure = d.text(name, v)
	case "Id", "MessageAttributes", "MessageGroupId", "MessageDeduplicationId":
		d.entry(e, name, v)
	}
}

// The errors that only SNS has. Their first field, [Kind.Shape], is empty, because it names an error in
// the JSON protocol, which SNS lacks.
var (
	NotFound                  = &Kind{"", "NotFound", 404, "topic_not_found"}
	SubscriptionNotFound      = &Kind{"", "NotFound", 404, "subscription_not_found"}
	TaggedResourceNotFound    = &Kind{"", "ResourceNotFound", 404, "topic_not_found"}
	TopicLimitExceeded        = &Kind{"", "TopicLimitExceeded", 403, "topic_limit"}
	SubscriptionLimitExceeded = &Kind{"", "SubscriptionLimitExceeded", 403, "subscription_limit"}
	TagLimitExceeded          = &Kind{"", "TagLimitExceeded", 400, "bad_request"}
	ParameterValueInvalid     = &Kind{"", "ParameterValueInvalid", 400, "bad_request"}
	throttling                = &Kind{"", "Throttling", 400, "spool_full"}
)

// In returns the error in the form that the protocol p uses. Validation code that SNS shares with SQS
// returns SQS errors, so for SNS this method translates their codes to the SNS equivalents.
func (e *Error) In(p Protocol) *Error {
	if p != SNSQuery {
		return e
	}
	kind := *e.Kind
	switch kind.Code {
	case InvalidParameterValue.Code, MissingParameter.Code, UnsupportedOperation.Code:
		kind.Code = "InvalidParameter"
	case AccessDenied.Code:
		kind.Code = "AuthorizationError"
	case internalFailure.Code:
		kind.Code = "InternalError"
	case RequestThrottled.Code:
		kind.Code, kind.Status = throttling.Code, throttling.Status
	default:
		kind.Code = strings.TrimPrefix(kind.Code, legacy)
	}
	return &Error{&kind, e.Message}
}
