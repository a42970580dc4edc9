package fsm

// MaxNameBytes is the maximum length of a spool's or a queue's name.
const MaxNameBytes = 128

// ValidName reports whether s can name a spool or a queue: 1 to 128 characters
// of A-Z a-z 0-9 _ : -.
func ValidName(s string) bool { return len(s) <= MaxNameBytes && validNameText(s) }

func validNameText(s string) bool {
	for i := range len(s) {
		switch c := s[i]; {
		case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c >= '0' && c <= '9', c == '_', c == ':', c == '-':
		default:
			return false
		}
	}
	return s != ""
}
