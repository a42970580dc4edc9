package filter

import (
	"cmp"
	"strconv"
	"strings"
)

// decimal is the exact value of a number: sign × 0.digits × 10^exponent. A float64 would give neighboring
// 64-bit ids the same value, and a big.Rat would let a short exponent in a message cost much memory.
type decimal struct {
	sign     int
	exponent int64
	digits   string // a part of the number's text that starts and ends with 1 to 9, and may contain its period
}

// decimalOf converts a decimal number, without allocating.
func decimalOf(text string) decimal {
	d := decimal{sign: 1}
	if strings.HasPrefix(text, "-") {
		d.sign = -1
	}
	if i := strings.IndexAny(text, "eE"); i >= 0 {
		d.exponent, _ = strconv.ParseInt(text[i+1:], 10, 48) // An exponent that is out of range saturates.
		text = text[:i]
	}
	significant := strings.TrimLeft(text, "+-0.")
	if significant == "" {
		return decimal{}
	}
	whole, _, _ := strings.Cut(text, ".")
	places := len(whole) - (len(text) - len(significant))
	if places < 0 {
		places++ // The period is among the leading zeros.
	}
	d.exponent += int64(places)
	d.digits = strings.TrimRight(significant, "0.")
	return d
}

func (d decimal) compare(e decimal) int {
	if order := cmp.Or(cmp.Compare(d.sign, e.sign), d.sign*cmp.Compare(d.exponent, e.exponent)); order != 0 {
		return order
	}
	a, b := d.digits, e.digits
	for a != "" && b != "" && a[0] == b[0] {
		a, b = strings.TrimPrefix(a[1:], "."), strings.TrimPrefix(b[1:], ".")
	}
	return d.sign * strings.Compare(a, b)
}

// fitsFloat reports whether a float64 tells d apart from all other numbers that fit.
func (d decimal) fitsFloat() bool {
	return len(d.digits)-strings.Count(d.digits, ".") <= 15 && d.exponent > -300
}

// bound is one end of an [interval].
type bound struct {
	decimal
	set, inclusive bool
}

// interval is a range of numbers, which is unlimited where a bound is not set.
type interval struct{ low, high bound }

func exactly(d decimal) interval { return interval{bound{d, true, true}, bound{d, true, true}} }

func ascending(a, b decimal, orEqual bool) bool {
	order := a.compare(b)
	return order < 0 || orEqual && order == 0
}

func (i interval) contains(v value) bool {
	if !v.is(aNumber) {
		return false
	}
	d := decimalOf(v.text)
	return (!i.low.set || ascending(i.low.decimal, d, i.low.inclusive)) && (!i.high.set || ascending(d, i.high.decimal, i.high.inclusive))
}

func (i interval) empty() bool {
	return i.low.set && i.high.set && !ascending(i.low.decimal, i.high.decimal, i.low.inclusive && i.high.inclusive)
}
