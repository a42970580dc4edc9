package sqs

import (
	"crypto/md5"
	"encoding/binary"
	"encoding/hex"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/wire"
)

const (
	maxAttributes          = 10
	maxAttributeNameLength = 256 // This limit also applies to the name of an attribute's data type.
	maxTraceHeaderBytes    = 4096
	attrTraceHeader        = "AWSTraceHeader"

	typeString = "String"
	typeNumber = "Number"
	typeBinary = "Binary"
)

// messageSize is the size that SQS compares with its limits.
func messageSize(e *wire.Entry) int {
	size := len(e.MessageBody)
	for i := range e.MessageAttributes {
		a := &e.MessageAttributes[i]
		size += len(a.Name) + len(a.DataType) + len(a.StringValue) + len(a.BinaryValue)
	}
	return size
}

// checkContent checks a message's body and attributes, and sorts the attributes.
func checkContent(e *wire.Entry, maxBytes int) *wire.Error {
	sortAttributes(e.MessageAttributes)
	switch size := messageSize(e); {
	case e.MessageBody == "":
		return missing("MessageBody")
	case size > maxBytes:
		return invalid("Message must be shorter than %d bytes, including its attributes, but it has %d", maxBytes, size)
	case !wire.ValidText(e.MessageBody):
		return wire.InvalidMessageContents.Errorf("The message body has invalid characters, so it was not stored. " +
			"It must be UTF-8 text of #x9, #xA, #xD, #x20 to #xD7FF, #xE000 to #xFFFD and #x10000 to #x10FFFF. Encode other data in base64.")
	}
	if err := checkAttributes(e.MessageAttributes, maxAttributes, validAttributeName); err != nil {
		return err
	}
	for i := range e.MessageSystemAttributes {
		a := &e.MessageSystemAttributes[i]
		if i > 0 || a.Name != attrTraceHeader || a.DataType != typeString || len(a.StringValue) > maxTraceHeaderBytes {
			return invalid("The only message system attribute is %s, a String of at most %d bytes", attrTraceHeader, maxTraceHeaderBytes)
		}
		if err := checkAttributeValue(a); err != nil {
			return err
		}
	}
	return nil
}

// checkAttributes checks the sorted attributes of a message.
func checkAttributes(attributes []wire.Attribute, limit int, validName func(string) bool) *wire.Error {
	if len(attributes) > limit {
		return invalid("The message has %d attributes, but at most %d are allowed", len(attributes), limit)
	}
	for i := range attributes {
		a := &attributes[i]
		if !validName(a.Name) {
			return invalid("The message attribute name %s is invalid: it must be 1 to %d letters, digits, underscores, hyphens and single inner periods, and must not start with the reserved AWS. or Amazon. prefix",
				wire.Quote(a.Name), maxAttributeNameLength)
		}
		if i > 0 && a.Name == attributes[i-1].Name {
			return invalid("The message attribute %s is given more than once", wire.Quote(a.Name))
		}
		if err := checkAttributeValue(a); err != nil {
			return err
		}
	}
	return nil
}

func sortAttributes(attributes []wire.Attribute) {
	slices.SortStableFunc(attributes, func(a, b wire.Attribute) int { return strings.Compare(a.Name, b.Name) })
}

func validAttributeName(name string) bool {
	return name != "" && utf8.RuneCountInString(name) <= maxAttributeNameLength &&
		!hasPrefixFold(name, "aws.") && !hasPrefixFold(name, "amazon.") &&
		name[0] != '.' && name[len(name)-1] != '.' && !strings.Contains(name, "..") &&
		!strings.ContainsFunc(name, func(r rune) bool {
			return !unicode.IsLetter(r) && (r < '0' || r > '9') && r != '_' && r != '-' && r != '.'
		})
}

// baseType returns a data type without its custom suffix.
func baseType(dataType string) string {
	base, _, _ := strings.Cut(dataType, ".")
	return base
}

func checkAttributeValue(a *wire.Attribute) *wire.Error {
	base := baseType(a.DataType)
	var problem string
	switch {
	case a.HasList:
		return wire.UnsupportedOperation.Errorf("The message attribute %s has list values, which SQS does not support. Nothing was changed.", wire.Quote(a.Name))
	case base != typeString && base != typeNumber && base != typeBinary,
		a.DataType == base+".", utf8.RuneCountInString(a.DataType) > maxAttributeNameLength, !wire.ValidText(a.DataType):
		problem = "must have the DataType String, Number or Binary, with an optional custom suffix such as Number.float"
	case base == typeBinary && (a.BinaryValue == "" || a.StringValue != ""):
		problem = "must have a non-empty BinaryValue, and no StringValue"
	case base != typeBinary && (a.StringValue == "" || a.BinaryValue != ""):
		problem = "must have a non-empty StringValue, and no BinaryValue"
	case !wire.ValidText(a.StringValue):
		problem = "has characters that are not allowed in a message; use the type Binary"
	case base == typeNumber && !validNumber(a.StringValue):
		problem = "must be a number with at most 38 significant digits, and a magnitude of 0 or from 1e-128 to 1e126"
	default:
		return nil
	}
	return invalid("The message attribute %s %s", wire.Quote(a.Name), problem)
}

var decimal = regexp.MustCompile(`^[+-]?(\d*)(?:\.(\d*))?(?:[eE]([+-]?\d{1,9}))?$`)

func validNumber(text string) bool {
	m := decimal.FindStringSubmatch(text)
	if m == nil || m[1]+m[2] == "" {
		return false
	}
	digits := strings.TrimLeft(m[1]+m[2], "0")
	exponent, _ := strconv.Atoi(m[3])
	magnitude := exponent + len(digits) - len(m[2]) - 1 // This is the power of ten of the first significant digit.
	digits = strings.TrimRight(digits, "0")
	return digits == "" || len(digits) <= 38 && magnitude >= -128 && (magnitude < 126 || magnitude == 126 && digits == "1")
}

func md5Of(data []byte) string {
	sum := md5.Sum(data)
	return hex.EncodeToString(sum[:])
}

// md5OfAttributes returns the checksum of sorted attributes, or "" if there are none.
func md5OfAttributes(attributes []wire.Attribute) string {
	if len(attributes) == 0 {
		return ""
	}
	var b []byte
	for i := range attributes {
		a := &attributes[i]
		b = appendField(appendField(b, a.Name), a.DataType)
		if baseType(a.DataType) == typeBinary {
			b = appendField(append(b, 2), a.BinaryValue)
		} else {
			b = appendField(append(b, 1), a.StringValue)
		}
	}
	return md5Of(b)
}

// appendField appends a string after its length.
func appendField(b []byte, field string) []byte {
	return append(binary.BigEndian.AppendUint32(b, uint32(len(field))), field...)
}
