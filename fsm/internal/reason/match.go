package reason

import (
	"iter"
	"strings"
)

// gap stands for a variable in a pattern.
const gap = "…"

const (
	// A reason of cutBytes or more may have been cut. Reasons with one cause are then cut at different points, because their
	// variables differ in length. Whatever follows the first stemBytes of such a reason's shape is therefore one variable.
	cutBytes  = 253
	stemBytes = 144
)

// Matches reports whether the pattern is the whole reason, with a [gap] in place of any of its variables.
func Matches(pattern, reason string) bool {
	for part, isVariable := range parts(reason) {
		switch {
		case isVariable && strings.HasPrefix(pattern, gap):
			pattern = pattern[len(gap):]
		case strings.HasPrefix(pattern, part):
			pattern = pattern[len(part):]
		default:
			return false
		}
	}
	return pattern == ""
}

// Contains reports whether the text is a part of the reason. ASCII letters match in either case.
func Contains(text, reason string) bool {
	return strings.Contains(lower(singleSpaced(reason)), lower(singleSpaced(text)))
}

// Blank reports whether a text has nothing but white space.
func Blank(text string) bool { return strings.TrimFunc(text, isSpace) == "" }

// parts yields the pieces of a reason, and whether each is a variable: quoted text, or a word with a digit or an @.
func parts(reason string) iter.Seq2[string, bool] {
	return func(yield func(string, bool) bool) {
		text, place := splitPlace(singleSpaced(reason))
		shapeBytes := 0
		for at := 0; at < len(text); {
			part, isVariable := partAt(text, at)
			if len(reason) >= cutBytes && shapeBytes >= stemBytes {
				part, isVariable = text[at:], true
			}
			if !yield(part, isVariable) {
				return
			}
			at += len(part)
			if isVariable {
				part = gap
			}
			shapeBytes += len(part)
		}
		yield(place, false)
	}
}

func partAt(text string, at int) (part string, isVariable bool) {
	rest := text[at:]
	if strings.HasPrefix(rest, gap) {
		return gap, true
	}
	isApostrophe := rest[0] == '\'' && at > 0 && inWord(text[at-1])
	if rest[0] == '"' || rest[0] == '\'' && !isApostrophe {
		if end := strings.IndexByte(rest[1:], rest[0]); end >= 0 {
			return rest[:end+2], true
		}
	}
	n := 0
	for n < len(rest) && inWord(rest[n]) && !strings.HasPrefix(rest[n:], gap) {
		isVariable = isVariable || isDigit(rest[n]) || rest[n] == '@'
		n++
	}
	return rest[:max(n, 1)], isVariable
}

// splitPlace splits off the suffix with which our workers name a file and a line, such as " (at shop/tasks.py:12)".
func splitPlace(reason string) (text, place string) {
	const opening = " (at "
	at := strings.LastIndex(reason, opening)
	if at < 0 {
		return reason, ""
	}
	inside, isClosed := strings.CutSuffix(reason[at+len(opening):], ")")
	file := strings.TrimRight(inside, "0123456789")
	if !isClosed || file == inside || !strings.HasSuffix(file, ":") || strings.ContainsAny(file, " ()"+gap) {
		return reason, ""
	}
	return reason[:at], reason[at:]
}

func singleSpaced(text string) string {
	if !strings.ContainsAny(text, "\t\n\r") && !strings.Contains(text, "  ") {
		return strings.Trim(text, " ")
	}
	return strings.Join(strings.FieldsFunc(text, isSpace), " ")
}

func lower(text string) string {
	return strings.Map(func(r rune) rune {
		if 'A' <= r && r <= 'Z' {
			return r + 'a' - 'A'
		}
		return r
	}, text)
}

func isSpace(r rune) bool { return r == ' ' || r == '\t' || r == '\n' || r == '\r' }

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

func inWord(c byte) bool {
	return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || isDigit(c) || c >= 0x80 || strings.IndexByte("_.@+/-", c) >= 0
}
