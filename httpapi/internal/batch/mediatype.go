package batch

import (
	"slices"
	"strconv"
	"strings"
)

// ForContentType returns the encoding of a request's body, given the values of its Content-Type
// header. The response has the same encoding.
func ForContentType(values []string) Encoding {
	if len(values) == 1 && isBinary(values[0]) {
		_, parameters, _ := strings.Cut(values[0], ";")
		return binaryEncoding{copies: parameter(parameters, "copies") == "1", results: parameter(parameters, "results") == "1"}
	}
	return jsonEncoding{}
}

// ForAccept returns the encoding that the values of an Accept header prefer. Among media types of
// equal weight, the first one wins, because generated clients list every documented type but can
// decode only the first.
func ForAccept(values []string) Encoding {
	var encoding Encoding = jsonEncoding{}
	best := 0.0
	for part := range strings.SplitSeq(strings.Join(values, ","), ",") {
		name, parameters, _ := strings.Cut(part, ";")
		binary := isBinary(name)
		if !binary && !slices.Contains(jsonRanges, strings.ToLower(strings.TrimSpace(name))) {
			continue
		}
		if q := quality(parameters); q > best {
			best, encoding = q, jsonEncoding{}
			if binary {
				encoding = binaryEncoding{
					traced:   parameter(parameters, "traceparent") == "1",
					metadata: parameter(parameters, "metadata") == "1",
					routing:  parameter(parameters, "routing") == "1",
					stable:   parameter(parameters, "stable") == "1",
					priority: parameter(parameters, "priority") == "1",
				}
			}
		}
	}
	return encoding
}

// jsonRanges are the media ranges that include JSON.
var jsonRanges = []string{JSONType, "application/*", "*/*"}

// quality returns the weight of a media range, or 1 if it has none.
func quality(parameters string) float64 {
	if q, err := strconv.ParseFloat(parameter(parameters, "q"), 64); err == nil {
		return q
	}
	return 1
}

// parameter returns the value of a media type's parameter, or "" if it is absent.
func parameter(parameters, name string) string {
	for p := range strings.SplitSeq(parameters, ";") {
		if is, value, _ := strings.Cut(strings.TrimSpace(p), "="); strings.EqualFold(is, name) {
			return value
		}
	}
	return ""
}

func isBinary(mediaType string) bool {
	name, _, _ := strings.Cut(mediaType, ";")
	return strings.EqualFold(strings.TrimSpace(name), BinaryType)
}
