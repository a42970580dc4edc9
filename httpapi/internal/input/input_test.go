package input

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
)

func TestParseNumber(t *testing.T) {
	for _, n := range []uint64{0, 1, 59, 60, 9_999_999_999} {
		if got, ok := ParseNumber(strconv.FormatUint(n, 10), 0, 9_999_999_999); !ok || got != n {
			t.Errorf("%d: %d, %v", n, got, ok)
		}
	}
	for _, s := range []string{"", "a", "1a", "10000000000000000", "00000000000000001", "/", ":"} {
		if _, ok := ParseNumber(s, 0, 1<<60); ok {
			t.Errorf("%q was accepted", s)
		}
	}
}

func TestBody(t *testing.T) {
	for body, want := range map[string]string{
		"":                            "0 false <nil>",
		" null ":                      "0 false <nil>",
		"\ufeff" + `{"b":true,"n":9}`: "9 true <nil>",
		`{"\u006e":1}`:                "1 false <nil>",
		`{"n":10}`:                    "0 false The field n must be a whole number from 1 to 9",
		`{"n":1.0}`:                   "0 false The field n must be a whole number from 1 to 9",
		`{"b":"true"}`:                "0 false The field b must be true or false",
		`{"n":1,"n":2}`:               "1 false The field n of the body is given more than once",
		`{"N":1}`:                     `0 false The body has the unknown field "N"`,
		`[]`:                          "0 false The body must be a JSON object",
		`{"n":1`:                      "0 false The body is not valid JSON",
		"\xff\xfe{\x00}\x00":          "0 false The body begins with a UTF-16 byte-order mark, but JSON must be encoded as UTF-8",

		`{"` + strings.Repeat("x", 999) + `":1}`: "0 false The body has an unknown field",
	} {
		var n uint32
		var b bool
		err := Body(body, []string{"n", "b"}, func(field int, value string) error {
			if field == 0 {
				return Number("field n", value, 1, 9, &n)
			}
			return Bool("field b", value, &b)
		})
		if got := fmt.Sprintf("%d %v %v", n, b, err); got != want {
			t.Errorf("%.40q: got %s, want %s", body, got, want)
		}
	}
}
