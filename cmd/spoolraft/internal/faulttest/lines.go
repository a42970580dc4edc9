package faulttest

import (
	"encoding/base64"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// maxWrappings limits how many layers of JSON and base64 are removed from a payload.
const maxWrappings = 6

// lineSet recognizes the user's lines in payloads and effects.
type lineSet struct {
	longestFirst []string
	byText       map[string]string // the line for its own text, and for its canonical form if it is JSON
}

func newLineSet(lines []string) lineSet {
	s := lineSet{longestFirst: distinct(lines), byText: make(map[string]string)}
	slices.SortStableFunc(s.longestFirst, func(a, b string) int { return len(b) - len(a) })
	for _, line := range lines {
		if value, ok := parseJSON(line); ok {
			s.byText[canonical(value)] = line
		}
	}
	for _, line := range lines {
		s.byText[line] = line
	}
	return s
}

// inPayload returns the lines that a payload is, or carries inside JSON or base64. Each counts once, because
// envelopes repeat their content, as Celery's does in a header.
func (s lineSet) inPayload(payload string) []string {
	search := payloadSearch{lineSet: s}
	search.text(payload, 0)
	// Only the strongest evidence counts, so that an envelope's counter or date is not taken for a line.
	switch {
	case len(search.values) > 0:
		return distinct(search.values)
	case len(search.numbers) > 0:
		return distinct(search.numbers)
	}
	return s.inText(strings.Join(search.texts, "\n"))
}

// inEffect returns the lines that a line of the effects command stands for. It may contain its line, or be a
// part of it that no other line has, such as an order number. fits also has the lines that share such a part.
func (s lineSet) inEffect(effect string) (lines, fits []string) {
	if lines := s.inPayload(effect); len(lines) > 0 {
		return lines, lines
	}
	if lines := s.inText(effect); len(lines) > 0 || blank(effect) {
		return lines, lines
	}
	for _, line := range s.longestFirst {
		if indexWord(line, strings.TrimSpace(effect)) >= 0 {
			fits = append(fits, line)
		}
	}
	if len(fits) > 1 {
		return nil, fits
	}
	return fits, fits
}

// effectList is what the output of the effects command says about some lines.
type effectList struct {
	lines     []string          // each as often as it has had an effect
	ambiguous map[string]string // by line, an effect that fits other lines too
}

// readEffects finds the wanted lines in the output of the effects command.
func (s lineSet) readEffects(output string, wanted []string) effectList {
	list := effectList{ambiguous: make(map[string]string)}
	for effect := range strings.Lines(strings.TrimPrefix(output, "\ufeff")) {
		effect = strings.TrimRight(effect, "\r\n")
		lines, fits := s.inEffect(effect)
		list.lines = append(list.lines, lines...)
		if len(fits) > 1 {
			for _, line := range fits {
				list.ambiguous[line] = effect
			}
		}
	}
	list.lines = slices.DeleteFunc(list.lines, func(line string) bool { return !slices.Contains(wanted, line) })
	return list
}

// doubt returns an ambiguous effect if each of the lines has one, so that none of their counts is certain.
func (l effectList) doubt(lines []string) string {
	isCertain := func(line string) bool { return l.ambiguous[line] == "" }
	if len(lines) == 0 || slices.ContainsFunc(lines, isCertain) {
		return ""
	}
	return l.ambiguous[lines[0]]
}

// inText returns the lines that stand in a text as whole words, other than as part of a longer line.
func (s lineSet) inText(text string) (lines []string) {
	for _, line := range s.longestFirst {
		for at := indexWord(text, line); at >= 0; at = indexWord(text, line) {
			lines, text = append(lines, line), text[:at]+"\n"+text[at+len(line):]
		}
	}
	return slices.Compact(lines)
}

// indexWord is like [strings.Index], but skips a match that is part of a longer name or number.
func indexWord(text, word string) int {
	continues := func(r rune, _ int) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) || r == '-' || r == '_' }
	for at := 0; ; at++ {
		next := strings.Index(text[at:], word)
		if next < 0 {
			return -1
		}
		at += next
		if !continues(utf8.DecodeLastRuneInString(text[:at])) && !continues(utf8.DecodeRuneInString(text[at+len(word):])) {
			return at
		}
	}
}

// payloadSearch collects what is inside a payload.
type payloadSearch struct {
	lineSet
	values  []string // the lines that are a whole string, array or object
	numbers []string // the lines that are a JSON number
	texts   []string // the other strings
}

func (s *payloadSearch) text(text string, wrappings int) {
	if line, ok := s.byText[text]; ok {
		s.values = append(s.values, line)
		return
	}
	if wrappings == maxWrappings {
		return
	}
	if value, ok := parseJSON(text); ok {
		s.value(value, wrappings+1)
		return
	}
	if wrappings > 0 {
		s.texts = append(s.texts, text)
	}
	for _, encoding := range []*base64.Encoding{base64.RawStdEncoding, base64.RawURLEncoding} {
		if decoded, err := encoding.DecodeString(strings.TrimRight(text, "=\r\n")); err == nil {
			s.text(string(decoded), wrappings+1)
			return
		}
	}
}

func (s *payloadSearch) value(value any, wrappings int) {
	found, members := &s.values, []any(nil)
	switch value := value.(type) {
	case string:
		s.text(value, wrappings)
	case json.Number:
		found = &s.numbers
	case []any:
		members = value
	case map[string]any:
		members = slices.Collect(maps.Values(value))
	}
	if line, ok := s.byText[canonical(value)]; ok {
		*found = append(*found, line)
		return
	}
	for _, member := range members {
		s.value(member, wrappings)
	}
}

func parseJSON(text string) (value any, ok bool) {
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	ok = json.Valid([]byte(text)) && d.Decode(&value) == nil
	return value, ok
}

// canonical returns JSON with sorted keys and without spaces.
func canonical(value any) string {
	text, _ := json.Marshal(value) // The value was decoded from JSON.
	return string(text)
}

func distinct(lines []string) []string { return slices.Compact(slices.Sorted(slices.Values(lines))) }
