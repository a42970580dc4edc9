package httpapi

import (
	"bufio"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/spoolraft/spoolraft/httpapi/internal/input"
)

// minKeyBytes is the length from which on a key is taken without a warning.
const minKeyBytes = 16

// Keys are the bearer keys of a file.
type Keys struct{ now atomic.Pointer[keySet] }

func (k *Keys) has(digest keyDigest) bool { return k != nil && (*k.now.Load())[digest] != nil }

// ParseKeys returns keys that are read as by Reload.
func ParseKeys(text io.Reader) (*Keys, error) {
	k := new(Keys)
	if _, err := k.Reload(text, false); err != nil {
		return nil, err
	}
	return k, nil
}

// Reload reads keys, one a line:
//
//	KEY [blocked] [scopes=send,receive,read,admin] [spools=NAME,...] [name=LABEL]
//
// KEY is the key itself, or sha256: and its digest in hexadecimal. A key without
// scopes has all of them, one without spools may use them all. So text that stands
// where a key should, but is plainly something else, is an error. Blank lines and
// everything from a word that starts with # are ignored. Errors name the line and
// never quote it. After one, the keys are as they were.
//
// The first release took some lines as keys that are mistakes now. They stay keys where
// they were some before, or where it is lenient, which passes over those that nobody has
// as a key.
//
// The doubt is about a line that is taken and may not be meant, "" where there is none.
func (k *Keys) Reload(text io.Reader, lenient bool) (doubt string, err error) {
	keys, before := make(keySet), keySet{}
	if now := k.now.Load(); now != nil {
		before = *now
	}
	lines := bufio.NewScanner(text)
	number := 0
	for lines.Scan() {
		number++
		l, err := parseKeyLine(lines.Text())
		switch {
		case err != nil:
		case l.mistake != nil && !lenient && before[l.digest] == nil:
			err = l.mistake
		case l.key != nil && keys[l.digest] != nil:
			err = errors.New("this key already appears on an earlier line")
		}
		if err != nil {
			return "", fmt.Errorf("line %d: %w", number, err)
		}
		if l.key != nil {
			keys[l.digest] = l.key
		}
		if d := l.doubt(); d != "" && doubt == "" {
			doubt = fmt.Sprintf("line %d: %s", number, d)
		}
	}
	if err := lines.Err(); errors.Is(err, bufio.ErrTooLong) {
		return "", fmt.Errorf("line %d: the line is too long", number+1)
	} else if err != nil {
		return "", fmt.Errorf("after line %d: %w", number, err)
	}
	if len(keys) == 0 {
		return "", errors.New("the file contains no API keys: write one per line")
	}
	k.now.Store(&keys)
	return doubt, nil
}

// keyLine is what a line says.
type keyLine struct {
	text    string // that stands for the key
	digest  keyDigest
	key     *key  // nil: the line says nothing
	mistake error // that the first release did not see
}

// doubt says why the line may not be meant as it reads, "" where nothing speaks for that.
func (l *keyLine) doubt() string {
	switch {
	case l.mistake != nil && l.key == nil:
		return "the line is ignored, and will be an error once the file changes: " + l.mistake.Error()
	case l.mistake != nil:
		return "the line is accepted as a key for compatibility: " + l.mistake.Error()
	case l.key != nil && len(l.text) < minKeyBytes:
		return fmt.Sprintf("a key of %d characters can be guessed: create a longer one with spoolraft key create, or remove the line if it is not a key", len(l.text))
	}
	return ""
}

// glued matches an option behind something else than a space.
var glued = regexp.MustCompile(`(?i)[,:;|](blocked$|(scopes|spools|name)=)`)

// rule matches a line that parts others.
var rule = regexp.MustCompile(`^[-=*_|:,;]+$`)

// noKey matches what editors, spreadsheets and other formats leave in the place of a key.
// Whose key looks like that can still write its digest.
var noKey = regexp.MustCompile(`(?i)` + strings.Join([]string{
	rule.String(),
	"^[][\"'`{}()<>]",                    // quotes, and what JSON, markup and sections begin with
	`^[\w.+/=-]+(:|[,;|][\w.+/=,;|-]*)$`, // an item of a list, columns
	glued.String(),
	`^[a-z_]*key=[^=]`,     // a variable
	`.sha256:[0-9a-f]{64}`, // two lines in one
}, "|"))

// option matches what belongs behind a key.
var option = regexp.MustCompile(`(?i)^(blocked$|(scopes|spools|name)=)`)

func parseKeyLine(line string) (l keyLine, err error) {
	words := strings.Fields(line)
	if i := slices.IndexFunc(words, func(w string) bool { return w[0] == '#' }); i >= 0 {
		words = words[:i]
	}
	if len(words) == 0 {
		return l, nil
	}
	l.text = words[0]
	switch {
	case len(l.text) > maxKeyBytes || !input.Printable(l.text):
		return l, fmt.Errorf("a key must be 1 to %d printable ASCII characters without spaces", maxKeyBytes)
	case option.MatchString(l.text):
		l.mistake = errors.New("the line begins with an option instead of a key: if the previous line was wrapped, join the two; otherwise put the key first")
		return l, nil
	case noKey.MatchString(l.text):
		l.mistake = errors.New("the first word does not look like a key: write the key without quotes and separate its options with spaces; if it really is the key, write " + hashPrefix + " and its digest instead")
		if rule.MatchString(l.text) {
			return l, nil
		}
	}
	l.digest = sha256.Sum256([]byte(l.text))
	if _, ok := parseKeyDigest(l.text); ok { // taken as a key it would be one that everybody knows who may list keys
		l.mistake = fmt.Errorf("64 hexadecimal digits could be either a key or its digest, which is not secret: write %s before a digest; if it really is the key, write %[1]s%x instead", hashPrefix, l.digest)
	}
	if n := len(hashPrefix); len(l.text) >= n && strings.EqualFold(l.text[:n], hashPrefix) {
		var ok bool
		if l.digest, ok = parseKeyDigest(l.text[n:]); !ok {
			return l, cmp.Or(l.mistake, errors.New(hashPrefix+" must be followed by the 64 hexadecimal digits of a key's digest"))
		}
	}
	l.key, err = parseKeyOptions(words[1:])
	if err == nil && glued.MatchString(l.key.label) {
		l.mistake = errors.New("name= is followed by another option: put a space between them")
	}
	return l, err
}

func parseKeyOptions(words []string) (*key, error) {
	entry := &key{scopes: AllScopes}
	seen := make(map[string]bool)
	for i, w := range words {
		name, value, _ := strings.Cut(w, "=")
		if seen[name] {
			return nil, fmt.Errorf("word %d repeats an earlier option", i+2)
		}
		seen[name] = true
		var err error
		switch {
		case w == "blocked":
			entry.blocked = true
		case name == "scopes":
			entry.scopes, err = parseScopes(value)
		case name == "spools":
			entry.spools, err = parseKeySpools(strings.Split(value, ","))
		case name == "name":
			entry.label, err = value, checkLabel(value)
		default:
			err = fmt.Errorf("word %d must be blocked, scopes=LIST, spools=LIST or name=LABEL", i+2)
		}
		if err != nil {
			return nil, err
		}
	}
	return entry, nil
}

func parseScopes(list string) (Scope, error) {
	scopes, ok := scopesOf(strings.Split(list, ","))
	if !ok {
		return 0, fmt.Errorf("scopes= must be one or more of %s, separated by commas without spaces", AllScopes)
	}
	return scopes, nil
}
