package apikey

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/input"
)

// minKeyBytes is the recommended minimum length of a key. A shorter key causes a warning.
const minKeyBytes = 16

// hashPrefix marks a word in a key file as the digest of a key rather than the key itself.
const hashPrefix = "sha256:"

// File holds the keys of a key file. The zero value has none. It is safe for concurrent use.
type File struct{ current atomic.Pointer[keySet] }

// Reload replaces the keys with those in text, which has one key on each line:
//
//	KEY [blocked] [scopes=send,receive,read,peek,schedule,admin,backup] [spools=NAME,...]
//	    [queues=PATTERN,...] [topics=PATTERN,...] [expires=TIME] [name=LABEL]
//
// KEY is the key itself, or "sha256:" followed by the key's digest in hexadecimal. A key without scopes
// has all scopes, and a key without spools may use all spools. Stray text would therefore become a key
// with full access, so a first word that does not look like a key is an error. Blank lines are ignored,
// and a word that starts with # begins a comment. Errors give the line number and never quote the line.
// After an error, the keys are unchanged.
//
// The returned warning names the first key that is short enough to be guessed, if there is one.
func (f *File) Reload(text io.Reader) (warning string, err error) {
	keys := make(keySet)
	lines := bufio.NewScanner(text)
	number := 0
	for lines.Scan() {
		number++
		l, err := parseKeyLine(lines.Text())
		switch {
		case err != nil:
			return "", fmt.Errorf("line %d: %w", number, err)
		case l.key == nil:
			continue
		case keys[l.digest] != nil:
			return "", fmt.Errorf("line %d: this key already appears on an earlier line", number)
		}
		l.key.Permit = fsm.PermitOf(fsm.APIKeyDocument, l.digest.id(), 0)
		l.key.Line = number
		keys[l.digest] = l.key
		if len(l.text) < minKeyBytes && warning == "" {
			warning = fmt.Sprintf("line %d: a key of %d characters can be guessed: create a longer one with spoolraft key create, or remove the line if it is not a key", number, len(l.text))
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
	f.current.Store(&keys)
	return warning, nil
}

// HasName reports whether a key of the file has this name and another id.
func (f *File) HasName(name, id string) bool {
	for digest, k := range *cmp.Or(f.current.Load(), &keySet{}) {
		if k.Label == name && digest.id() != id {
			return true
		}
	}
	return false
}

// keyLine is one parsed line of a key file.
type keyLine struct {
	text   string // the first word, which is the key or its digest
	digest Digest
	key    *Key // nil if the line defines no key
}

// glued matches an option that follows punctuation instead of a space.
var glued = regexp.MustCompile(`(?i)[,:;|](blocked$|(scopes|spools|queues|topics|expires|name)=)`)

// notAKey matches stray text that editors, spreadsheets and other file formats leave where a key is
// expected. If a real key happens to match, the operator can write the key's digest instead.
var notAKey = regexp.MustCompile(`(?i)` + strings.Join([]string{
	`^[-=*_|:,;]+$`,                      // a line of punctuation, such as a row of dashes
	"^[][\"'`{}()<>]",                    // a quote, or the start of JSON, markup or a section
	`^[\w.+/=-]+(:|[,;|][\w.+/=,;|-]*)$`, // a list item or columns, such as "keys:", "abc," or "abc;def"
	glued.String(),
	`^[a-z_]*key=[^=]`,     // a variable assignment
	`.sha256:[0-9a-f]{64}`, // two joined lines
}, "|"))

// option matches an option such as scopes=send, which is valid only after a key.
var option = regexp.MustCompile(`(?i)^(blocked$|(scopes|spools|queues|topics|expires|name)=)`)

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
		return l, errors.New("the line begins with an option instead of a key: if the previous line was wrapped, join the two; otherwise put the key first")
	case notAKey.MatchString(l.text):
		return l, errors.New("the first word does not look like a key: write the key without quotes and separate its options with spaces; if it really is the key, write " + hashPrefix + " and its digest instead")
	}
	l.digest = DigestOf(l.text)
	// Reject a key that looks like a digest. A digest must not serve as a key, because any client that may list
	// the keys can read their digests.
	if _, ok := ParseDigest(l.text); ok {
		return l, fmt.Errorf("64 hexadecimal digits could be either a key or its digest, which is not secret: write %s before a digest; if it really is the key, write %[1]s%x instead", hashPrefix, l.digest)
	}
	if n := len(hashPrefix); len(l.text) >= n && strings.EqualFold(l.text[:n], hashPrefix) {
		var ok bool
		if l.digest, ok = ParseDigest(l.text[n:]); !ok {
			return l, errors.New(hashPrefix + " must be followed by the 64 hexadecimal digits of a key's digest")
		}
	}
	l.key, err = parseKeyOptions(words[1:])
	if err == nil && glued.MatchString(l.key.Label) {
		return l, errors.New("name= is followed by another option: put a space between them")
	}
	return l, err
}

func parseKeyOptions(words []string) (*Key, error) {
	entry := &Key{Scopes: AllScopes}
	var queues, topics []string
	seen := make(map[string]bool)
	for i, w := range words {
		name, value, _ := strings.Cut(w, "=")
		if seen[name] {
			return nil, fmt.Errorf("word %d repeats an earlier option", i+2)
		}
		seen[name] = true
		switch {
		case w == "blocked":
			entry.Blocked = true
		case name == "scopes":
			var ok bool
			if entry.Scopes, ok = scopesOf(strings.Split(value, ",")); !ok {
				return nil, fmt.Errorf("scopes= must be one or more of %s, separated by commas without spaces", AllScopes|Backup|Peek|Schedule)
			}
			if lack := entry.Scopes.lacksCompany(); lack != "" {
				return nil, errors.New("the scope " + lack)
			}
		case name == "spools":
			if entry.Spools = strings.Split(value, ","); !validSpools(entry.Spools) {
				return nil, fmt.Errorf("spools= must be 1 to %d spool names, separated by commas without spaces", maxSpools)
			}
		case name == "queues":
			if queues = strings.Split(value, ","); !validPatterns(queues, fsm.ValidName) {
				return nil, patternsError(name)
			}
		case name == "topics":
			if topics = strings.Split(value, ","); !validPatterns(topics, fsm.ValidTopicName) {
				return nil, patternsError(name)
			}
		case name == "expires":
			var ok bool
			if entry.ExpiresAtMs, ok = parseExpiry(value); !ok {
				return nil, errors.New("expires= must be a time such as 2027-06-30T00:00:00Z")
			}
		case name == "name":
			if entry.Label = value; !validLabel(value) {
				return nil, fmt.Errorf("name= must be 1 to %d printable ASCII characters without spaces", maxLabelBytes)
			}
		default:
			return nil, fmt.Errorf("word %d must be blocked, scopes=LIST, spools=LIST, queues=LIST, topics=LIST, expires=TIME or name=LABEL", i+2)
		}
	}
	entry.Reach = reachOf(queues, topics)
	return entry, nil
}

func patternsError(option string) error {
	return fmt.Errorf("%s= must be 1 to %d names, or prefixes that end in *, separated by commas without spaces", option, maxPatterns)
}
