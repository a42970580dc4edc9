package jsonscan

import (
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// Scanner reads a text that is known to be valid JSON, one value at a time and without copying it. It
// exists because encoding/json ignores the case of names, keeps only the last of repeated members, and
// silently replaces invalid Unicode in strings.
type Scanner struct {
	text string
	at   int
}

// New returns a scanner at the start of valid JSON.
func New(text string) Scanner { return Scanner{text: text} }

// next skips white space and separators, and returns the next byte.
func (s *Scanner) next() byte {
	for {
		switch c := s.text[s.at]; c {
		case ' ', '\t', '\n', '\r', ',', ':':
			s.at++
		default:
			return c
		}
	}
}

// Open enters the object or array that begins with the given bracket. If the next value is of another
// type, Open reports false and does not consume it.
func (s *Scanner) Open(bracket byte) bool {
	if s.next() != bracket {
		return false
	}
	s.at++
	return true
}

// More reports whether the current object or array has another member or element. If not, it consumes
// the closing bracket.
func (s *Scanner) More() bool {
	if c := s.next(); c != '}' && c != ']' {
		return true
	}
	s.at++
	return false
}

// Value returns the raw JSON of the next value.
func (s *Scanner) Value() string {
	s.next()
	start, depth := s.at, 0
	for {
		switch s.text[s.at] {
		case '"':
			s.skipString()
		case '{', '[':
			depth++
			s.at++
		case '}', ']':
			depth--
			s.at++
		case ',', ':', ' ', '\t', '\n', '\r':
			s.at++ // Separators and white space can occur here only inside an object or an array.
		default:
			s.skipWord()
		}
		if depth == 0 {
			return s.text[start:s.at]
		}
	}
}

func (s *Scanner) skipString() {
	for s.at++; s.text[s.at] != '"'; s.at++ {
		if s.text[s.at] == '\\' {
			s.at++
		}
	}
	s.at++
}

// skipWord skips a number, true, false or null.
func (s *Scanner) skipWord() {
	for s.at < len(s.text) && strings.IndexByte(",:}] \t\n\r", s.text[s.at]) < 0 {
		s.at++
	}
}

// Text decodes a JSON string. It reports false if the value is not a string. It also reports false for
// invalid UTF-8 or half of a surrogate pair, because such text could not be returned to a client
// unchanged.
func Text(value string) (text string, ok bool) {
	if value[0] != '"' {
		return "", false
	}
	text = value[1 : len(value)-1]
	if strings.IndexByte(text, '\\') >= 0 {
		if text, ok = unescape(text); !ok {
			return "", false
		}
	}
	return text, utf8.ValidString(text)
}

func unescape(text string) (string, bool) {
	var b strings.Builder
	b.Grow(len(text))
	for {
		plain, rest, found := strings.Cut(text, `\`)
		b.WriteString(plain)
		if !found {
			return b.String(), true
		}
		if rest[0] != 'u' {
			b.WriteByte(unescapeByte(rest[0]))
			text = rest[1:]
			continue
		}
		r := hexRune(rest[1:5])
		text = rest[5:]
		if utf16.IsSurrogate(r) {
			if !strings.HasPrefix(text, `\u`) {
				return "", false
			}
			if r = utf16.DecodeRune(r, hexRune(text[2:6])); r == utf8.RuneError {
				return "", false
			}
			text = text[6:]
		}
		b.WriteRune(r)
	}
}

func unescapeByte(c byte) byte {
	switch c {
	case 'b':
		return '\b'
	case 'f':
		return '\f'
	case 'n':
		return '\n'
	case 'r':
		return '\r'
	case 't':
		return '\t'
	default:
		return c
	}
}

func hexRune(digits string) rune {
	n, _ := strconv.ParseUint(digits, 16, 16)
	return rune(n)
}

// AppendText appends valid UTF-8 as a JSON string. It uses the shortest escapes, so the result is never
// longer than another JSON encoding of text. That matters for message attributes, which arrive as JSON in a
// request header of limited size and are encoded again for a response header.
func AppendText(dst []byte, text string) []byte {
	const hexDigits = "0123456789abcdef"
	dst = append(dst, '"')
	start := 0
	for i := range len(text) {
		c := text[i]
		if c >= ' ' && c != '"' && c != '\\' {
			continue
		}
		dst = append(dst, text[start:i]...)
		start = i + 1
		switch c {
		case '"', '\\':
			dst = append(dst, '\\', c)
		case '\b':
			dst = append(dst, '\\', 'b')
		case '\f':
			dst = append(dst, '\\', 'f')
		case '\n':
			dst = append(dst, '\\', 'n')
		case '\r':
			dst = append(dst, '\\', 'r')
		case '\t':
			dst = append(dst, '\\', 't')
		default:
			dst = append(dst, '\\', 'u', '0', '0', hexDigits[c>>4], hexDigits[c&15])
		}
	}
	return append(append(dst, text[start:]...), '"')
}

// TextLen returns the number of bytes that [AppendText] appends.
func TextLen(text string) int {
	n := len(text) + len(`""`)
	for i := range len(text) {
		switch c := text[i]; {
		case c >= ' ' && c != '"' && c != '\\':
		case c >= ' ', c == '\b', c == '\f', c == '\n', c == '\r', c == '\t':
			n++
		default:
			n += len(`u0000`)
		}
	}
	return n
}
