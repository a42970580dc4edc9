package cli

import (
	"errors"
	"io"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// visible escapes control characters and invalid UTF-8 in untrusted text, so that a terminal
// does not interpret them.
func visible(text string) string {
	var b strings.Builder
	for i, r := range text {
		switch {
		case r == utf8.RuneError && text[i] != "\uFFFD"[0]:
			b.WriteString(`\x` + strconv.FormatUint(uint64(text[i]), 16))
		case r == '\n', r == '\t', unicode.IsPrint(r):
			b.WriteRune(r)
		default:
			b.WriteString(strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
		}
	}
	return b.String()
}

// shown escapes untrusted text if w is a terminal, and otherwise returns it unchanged.
func shown(w io.Writer, text string) string {
	if isTerminalWriter(w) {
		return visible(text)
	}
	return text
}

var layout = strings.NewReplacer("\n", `\n`, "\t", `\t`)

// cell escapes a user's text so that it cannot add rows or columns to a table, even in a pipe.
func cell(text string) string { return layout.Replace(visible(text)) }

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

// takeDecimals makes the integer flags of a command and its subcommands read a number with a leading zero
// as decimal instead of octal. It also makes the errors of their boolean flags name the accepted values.
func takeDecimals(c *cobra.Command) {
	c.Flags().VisitAll(func(f *pflag.Flag) {
		switch f.Value.Type() {
		case "int", "int64", "uint", "uint32", "uint64":
			f.Value = decimal{f.Value}
		case "bool":
			f.Value = boolean{f.Value}
		}
	})
	for _, sub := range c.Commands() {
		takeDecimals(sub)
	}
}
