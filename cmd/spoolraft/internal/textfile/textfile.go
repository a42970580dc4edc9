// Package textfile reads the text files that users write: settings, queue files, keys,
// certificates, channel configurations and imports.
//
// A file in UTF-8, or in UTF-16 with a byte-order mark, and with any kind of line
// ending, gives the same result as plain UTF-8. Text that could only be read by guessing is
// rejected with an [Error].
package textfile

import (
	"bytes"
	"fmt"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
)

// Error is a mistake at a position in a file.
type Error struct {
	File   string
	Line   int // starts at 1
	Column int // in characters, starting at 1; 0 if the mistake concerns the whole line
	Cause  string
}

// Error names the file, the position and the cause.
func (e *Error) Error() string {
	if e.Column == 0 {
		return fmt.Sprintf("%s:%d: %s", e.File, e.Line, e.Cause)
	}
	return fmt.Sprintf("%s, line %d, column %d: %s", e.File, e.Line, e.Column, e.Cause)
}

// Text is a decoded file: UTF-8 with LF line endings.
type Text struct {
	File string // the name that errors use
	Data []byte
}

// ErrorAt returns an error for the position of a byte offset.
func (t Text) ErrorAt(offset int, format string, args ...any) *Error {
	before := t.Data[:max(0, min(offset, len(t.Data)))]
	return &Error{
		File:   t.File,
		Line:   bytes.Count(before, lineFeed) + 1,
		Column: utf8.RuneCount(bytes.TrimPrefix(before[bytes.LastIndexByte(before, '\n')+1:], byteOrderMark)) + 1,
		Cause:  fmt.Sprintf(format, args...),
	}
}

var (
	lineFeed      = []byte("\n")
	byteOrderMark = []byte("\ufeff")
)

// Read reads and decodes a file.
func Read(path string) (Text, error) {
	data, err := readFile(path)
	if err != nil {
		return Text{}, err
	}
	return decode(path, data)
}

// ReadASCII is like [Read], but does not check that the text is valid UTF-8. It is meant for keys and
// certificates, whose parsers accept only ASCII outside of comments. A comment in a legacy encoding
// therefore cannot change the result.
func ReadASCII(path string) ([]byte, error) {
	data, err := readFile(path)
	if err != nil {
		return nil, err
	}
	text, err := normalize(path, data)
	if err != nil {
		return nil, err
	}
	if err := text.checkNUL(); err != nil {
		return nil, err
	}
	return text.Data, nil
}

// decode decodes the contents of the named file.
func decode(file string, data []byte) (Text, error) {
	text, err := normalize(file, data)
	if err != nil {
		return Text{}, err
	}
	if err := text.checkEncoding(); err != nil {
		return Text{}, err
	}
	return text, nil
}

func normalize(file string, data []byte) (text Text, err error) {
	if hasUTF16Mark(data) {
		if data, err = fromUTF16(file, data); err != nil {
			return Text{}, err
		}
	}
	// Convert all line endings to LF. Also remove a byte-order mark after a line ending, which results from
	// concatenating files.
	for _, ending := range []string{"\r\n", "\r", "\n\ufeff"} {
		if bytes.Contains(data, []byte(ending)) {
			data = bytes.ReplaceAll(data, []byte(ending), lineFeed)
		}
	}
	return Text{file, bytes.TrimPrefix(data, byteOrderMark)}, nil
}

func (t Text) checkNUL() *Error {
	if at := bytes.IndexByte(t.Data, 0); at >= 0 {
		return t.ErrorAt(at, "found a NUL byte, so the file is binary, is UTF-16 without a byte-order mark, or mixes encodings (>> in Windows PowerShell appends UTF-16); save it as UTF-8")
	}
	return nil
}

// checkEncoding reports the first byte that does not belong in UTF-8 text.
func (t Text) checkEncoding() *Error {
	if err := t.checkNUL(); err != nil {
		return err
	}
	if utf8.Valid(t.Data) {
		return nil
	}
	for at := 0; ; {
		r, size := utf8.DecodeRune(t.Data[at:])
		if r == utf8.RuneError && size == 1 {
			return t.ErrorAt(at, "byte 0x%02X is not valid UTF-8, so the file probably uses a legacy encoding such as Windows-1252; save it as UTF-8", t.Data[at])
		}
		at += size
	}
}

func hasUTF16Mark(data []byte) bool {
	return bytes.HasPrefix(data, []byte("\xff\xfe")) || bytes.HasPrefix(data, []byte("\xfe\xff"))
}

// fromUTF16 decodes a text that begins with a byte-order mark. The library replaces damaged characters without an
// error, so this function encodes the result again and compares.
func fromUTF16(file string, data []byte) ([]byte, error) {
	const cause = "the file starts as UTF-16 but is truncated or continues in another encoding; save it as UTF-8"
	encoding := unicode.UTF16(unicode.Endianness(data[0] == 0xff), unicode.ExpectBOM)
	decoded, _ := encoding.NewDecoder().Bytes(data)
	text := Text{file, decoded}
	if endsWithUTF8Lines(data) {
		return nil, text.ErrorAt(bytes.LastIndexByte(decoded, '\n')+1, cause)
	}
	if again, _ := encoding.NewEncoder().Bytes(decoded); !bytes.Equal(again, data) {
		return nil, text.ErrorAt(bytes.LastIndex(decoded, []byte("\ufffd")), cause)
	}
	return decoded, nil
}

// endsWithUTF8Lines reports whether lines were appended to UTF-16 in UTF-8. They would become East Asian characters.
func endsWithUTF8Lines(data []byte) bool {
	lastZero := bytes.LastIndexByte(data, 0)
	before, rest := data[:max(lastZero, 0)], data[lastZero+1:]
	followsLine := bytes.HasSuffix(before, lineFeed) || bytes.HasPrefix(rest, lineFeed)
	isLines := len(rest) > 1 && bytes.HasSuffix(rest, lineFeed) && utf8.Valid(rest)
	return followsLine && isLines
}
