// Package textfile reads the text files that users write: settings, queue files, keys,
// certificates, channel configurations and imports.
//
// A file in UTF-8 or UTF-16, with or without byte-order marks and with any kind of line
// ending, gives the same result as plain UTF-8. Text that could only be read by guessing is
// rejected with an [Error].
package textfile

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"os"
	"unicode/utf16"
	"unicode/utf8"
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
	data, err := os.ReadFile(path)
	if err != nil {
		return Text{}, err
	}
	return Decode(path, data)
}

// ReadASCII is like [Read], but does not check that the text is valid UTF-8. It is meant for keys and
// certificates, whose parsers accept only ASCII outside of comments. A comment in a legacy encoding
// therefore cannot change the result.
func ReadASCII(path string) ([]byte, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	text, err := normalize(path, data)
	return text.Data, err
}

// Decode decodes the contents of the named file.
func Decode(file string, data []byte) (Text, error) {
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
	if order := utf16Order(data); order != nil {
		if data, err = fromUTF16(file, data, order); err != nil {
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

// checkEncoding reports the first byte that does not belong in UTF-8 text.
func (t Text) checkEncoding() *Error {
	if at := bytes.IndexByte(t.Data, 0); at >= 0 {
		return t.ErrorAt(at, "found a NUL byte, so the file is binary or mixes encodings (>> in Windows PowerShell appends UTF-16); save it as UTF-8")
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

// utf16Order recognizes UTF-16 by its byte-order mark, or by a zero byte in the first
// character. It returns nil for other encodings.
func utf16Order(data []byte) binary.ByteOrder {
	switch {
	case len(data) < 2:
		return nil
	case data[0] == 0xff && data[1] == 0xfe, data[0] != 0 && data[1] == 0:
		return binary.LittleEndian
	case data[0] == 0xfe && data[1] == 0xff, data[0] == 0 && data[1] != 0:
		return binary.BigEndian
	}
	return nil
}

func fromUTF16(file string, data []byte, order binary.ByteOrder) ([]byte, error) {
	out := make([]byte, 0, len(data)/2)
	for len(data) > 0 {
		r, size := decodeUTF16(data, order)
		if size == 0 || bytes.HasSuffix(out, lineFeed) && appendedUTF8(data) {
			return nil, Text{file, out}.ErrorAt(len(out), "the file starts as UTF-16 but is truncated or continues in another encoding; save it as UTF-8")
		}
		out, data = utf8.AppendRune(out, r), data[size:]
	}
	return out, nil
}

// decodeUTF16 returns the first character of data and its size in bytes. The size is 0 if the character is
// invalid.
func decodeUTF16(data []byte, order binary.ByteOrder) (r rune, size int) {
	if len(data) < 2 {
		return 0, 0
	}
	if r = rune(order.Uint16(data)); !utf16.IsSurrogate(r) {
		return r, 2
	}
	if len(data) < 4 {
		return 0, 0
	}
	if r = utf16.DecodeRune(r, rune(order.Uint16(data[2:]))); r == utf8.RuneError {
		return 0, 0
	}
	return r, 4
}

// appendedUTF8 reports whether the rest of a UTF-16 file consists of lines that were appended in UTF-8.
// Without this check, such lines would silently be decoded as East Asian characters.
func appendedUTF8(rest []byte) bool {
	return bytes.HasSuffix(rest, lineFeed) && bytes.IndexByte(rest, 0) < 0 && utf8.Valid(rest)
}
