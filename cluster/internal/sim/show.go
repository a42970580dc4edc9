package sim

import (
	"encoding/json"
	"fmt"
	"regexp"
)

const shownBytes = 2000

var zeroFields = regexp.MustCompile(`"\w+":(0|false|null|""|\[0(,0)*\])(,|(}))`)

// show prints the beginning of a value, without its zero fields.
func show(v any) string { return excerpt(asText(v), 0) }

// contrast prints two values from shortly before their first difference, which may lie deep in a batch.
func contrast(a, b any) (string, string) {
	x, y := asText(a), asText(b)
	if x == y { // They differ in a field that JSON leaves out.
		x, y = fmt.Sprintf("%#v", a), fmt.Sprintf("%#v", b)
	}
	same := 0
	for same < min(len(x), len(y)) && x[same] == y[same] {
		same++
	}
	from := max(same-shownBytes/2, 0)
	return excerpt(x, from), excerpt(y, from)
}

func asText(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		return err.Error()
	}
	return string(text)
}

func excerpt(text string, from int) string {
	part := zeroFields.ReplaceAllString(text[from:min(len(text), from+10*shownBytes)], "$4")
	if from > 0 {
		part = "..." + part
	}
	return part[:min(len(part), shownBytes)]
}
