package textfile

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// streamed passes data to a Splitter in blocks of the given size and joins the lines.
func streamed(data string, size int) (string, error) {
	s, text := Splitter{File: "f"}, ""
	for _, block := range append(slices.Collect(slices.Chunk([]byte(data), size)), nil) {
		lines, err := s.Split(block, block == nil)
		if err != nil {
			return "", err
		}
		for _, line := range lines {
			text += string(line.Text) + "\n"
		}
	}
	return text, nil
}

// A file gives the same text or error whether it is read whole or in blocks of any size.
func TestEncodings(t *testing.T) {
	const clean = "ä\nb\n"
	for name, tt := range map[string]struct{ data, want, fault string }{
		"UTF-8":                   {data: "ä\nb\n", want: clean},
		"empty":                   {},
		"Windows":                 {data: "\ufeffä\r\nb\r\n", want: clean},
		"concatenated":            {data: "\ufeffä\n\ufeffb\n", want: clean},
		"mark inside a line":      {data: "a\ufeffb\n", want: "a\ufeffb\n"},
		"CR endings":              {data: "ä\rb\r", want: clean},
		"UTF-16LE":                {data: "\xff\xfe\xe4\x00\n\x00b\x00\n\x00", want: clean},
		"UTF-16BE":                {data: "\xfe\xff\x00\xe4\x00\n\x00b\x00\n", want: clean},
		"UTF-16LE without a mark": {data: "a\x00\n\x00", fault: "f, line 1, column 2: found a NUL byte"},
		"UTF-16BE without a mark": {data: "\x00a\x00\n", fault: "f, line 1, column 1: found a NUL byte"},
		"a replacement character": {data: "\xff\xfe\xfd\xff\n\x00", want: "\ufffd\n"},
		"only a mark":             {data: "\xff\xfe"},
		"surrogate pair":          {data: "\xff\xfe\x3d\xd8\x00\xde\n\x00", want: "😀\n"},
		"Windows-1252":            {data: "a\nüB\xe4r\n", fault: "f, line 2, column 3: byte 0xE4 is not valid UTF-8"},
		"UTF-16 after UTF-8":      {data: "a\r\nb\x00\r\x00\n\x00", fault: "f, line 2, column 2: found a NUL byte"},
		"UTF-8 after UTF-16":      {data: "\xff\xfea\x00\n\x00two\n", fault: "f, line 2, column 1: the file starts as UTF-16"},
		"truncated UTF-16":        {data: "\xff\xfea\x00b", fault: "f, line 1, column 2: the file starts as UTF-16"},
		"unpaired surrogate":      {data: "\xff\xfe\x3d\xd8a\x00", fault: "f, line 1, column 1: the file starts as UTF-16"},
		"UTF-32":                  {data: "\xff\xfe\x00\x00a\x00\x00\x00", fault: "f, line 1, column 1: found a NUL byte"},
	} {
		check := func(got string, err error) {
			t.Helper()
			if got != tt.want || !strings.HasPrefix(fmt.Sprint(err), cmp.Or(tt.fault, "<nil>")) {
				t.Errorf("%s: got %q and %v", name, got, err)
			}
		}
		text, err := decode("f", []byte(tt.data))
		check(string(text.Data), err)
		for size := range len(tt.data) + 1 {
			check(streamed(tt.data, size+1))
		}
	}
}

func TestJSONErrorsHavePositions(t *testing.T) {
	for data, want := range map[string]string{
		"{\n\"a\": 1,\n}":  "line 3, column 1: invalid JSON: remove the trailing comma",
		"{\n // note\n}":   "line 2, column 2: invalid JSON: comments",
		"{“a”: 1}":         "line 1, column 2: invalid JSON: unexpected character U+201C",
		"```json\n{}\n```": "line 1, column 1: invalid JSON: remove the Markdown code fence",
		"{}\n}":            "line 2, column 1: invalid JSON",
		"":                 "line 1, column 1: invalid JSON: unexpected end",
		"{\n\"a\": \"x\"}": "line 2, column 8: a cannot be a JSON string",
		"{\"a\":\u00a01}":  "line 1, column 6: invalid JSON: unexpected character U+00A0",
		"{\"a\": \"café":   "line 1, column 11: invalid JSON: unexpected end",
		"[1.":              "line 1, column 3: invalid JSON: unexpected end",
	} {
		if err := (Text{"f", []byte(data)}).JSON(new(struct {
			A int `json:"a"`
		})); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got %v, want %s", data, err, want)
		}
	}
}

func TestPastedYAML(t *testing.T) {
	for data, want := range map[string]string{
		"```yaml\na: 1\n```\n":          "line 1, column 1: invalid YAML: remove the Markdown code fence",
		"# a\u00a0b\na:\u00a01\nb: 2\n": "line 2, column 3: invalid YAML: replace the no-break space",
	} {
		if _, err := (Text{"f", []byte(data)}).Settings(); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got %v, want %s", data, err, want)
		}
	}
}

func TestUTF16MayEndWithTheByteOfALineFeed(t *testing.T) {
	for data, want := range map[string]string{"\xfe\xff\x00\n\x4e\xe5\x4e\x0a": "\n以上", "\xfe\xff\x00a\x4e\x0a": "a上", "\xff\xfe\n\x00\xa8\x0a": "\nન"} {
		if text, err := decode("f", []byte(data)); string(text.Data) != want {
			t.Errorf("got %q and %v, want %q", text.Data, err, want)
		}
	}
}
