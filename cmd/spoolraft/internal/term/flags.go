package term

import (
	"errors"
	"strings"

	"github.com/spf13/pflag"
)

// decimal wraps an integer flag so that a leading zero does not select octal: 010 is ten.
type decimal struct{ pflag.Value }

// Set parses the flag.
func (d decimal) Set(text string) error {
	digits := strings.TrimLeft(text, "+-")
	if strings.Trim(digits, "0123456789") == "" && digits != "" {
		text = text[:len(text)-len(digits)] + strings.TrimLeft(digits[:len(digits)-1], "0") + digits[len(digits)-1:]
	}
	if d.Value.Set(text) != nil {
		return errors.New("must be a whole number in range, written without separators or units, such as 1000")
	}
	return nil
}

// boolean wraps a boolean flag so that its error names the accepted values.
type boolean struct{ pflag.Value }

// Set parses the flag.
func (b boolean) Set(text string) error {
	if b.Value.Set(text) != nil {
		return errors.New("must be true or false")
	}
	return nil
}

// TakeDecimals makes integer flags read a number with a leading zero as decimal instead of octal. It also
// makes the errors of boolean flags name the accepted values.
func TakeDecimals(flags *pflag.FlagSet) {
	flags.VisitAll(func(f *pflag.Flag) {
		switch f.Value.Type() {
		case "int", "int64", "uint", "uint32", "uint64":
			f.Value = decimal{f.Value}
		case "bool":
			f.Value = boolean{f.Value}
		}
	})
}
