package reason

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// Count is a pattern, and the number of messages that match it.
type Count struct {
	Pattern  string
	Messages uint64
}

// Rank groups reasons, which come with their numbers of messages, and returns the most common patterns first.
// Reasons share a pattern if they differ only in variables that hold data, such as ids. Codes keep them apart.
func Rank(reasons map[string]uint64, limit int) []Count {
	shapes := map[string][]variable{}
	for reason, messages := range reasons {
		shape, values := split(reason)
		if shapes[shape] == nil {
			shapes[shape] = make([]variable, len(values))
		}
		for i, value := range values {
			shapes[shape][i].add(value, messages)
		}
	}
	patterns := map[string]uint64{}
	for reason, messages := range reasons {
		shape, values := split(reason)
		patterns[patternOf(shape, values, shapes[shape])] += messages
	}
	var ranked []Count
	for pattern, messages := range patterns {
		ranked = append(ranked, Count{pattern, messages})
	}
	slices.SortFunc(ranked, mostFirst)
	ranked = ranked[:min(limit, len(ranked))]
	for i := range ranked { // Only the rule that a job uses can promise what the job will take.
		ranked[i].Messages = countMatches(ranked[i].Pattern, reasons)
	}
	slices.SortFunc(ranked, mostFirst)
	return ranked
}

func mostFirst(a, b Count) int {
	return cmp.Or(cmp.Compare(b.Messages, a.Messages), cmp.Compare(a.Pattern, b.Pattern))
}

func countMatches(pattern string, reasons map[string]uint64) (n uint64) {
	for reason, messages := range reasons {
		if Matches(pattern, reason) {
			n += messages
		}
	}
	return n
}

// split returns a reason with a gap for each variable, and the values of those.
func split(reason string) (shape string, values []string) {
	var b strings.Builder
	for part, isVariable := range parts(reason) {
		if isVariable {
			values = append(values, part)
			part = gap
		}
		b.WriteString(part)
	}
	return b.String(), values
}

// patternOf fills those gaps of a shape that do not hold data.
func patternOf(shape string, values []string, variables []variable) string {
	var b strings.Builder
	for i, value := range values {
		constant, rest, _ := strings.Cut(shape, gap)
		shape = rest
		if variables[i].holdsData() {
			value = gap
		}
		b.WriteString(constant + value)
	}
	return b.String() + shape
}

const (
	minDataValues = 4
	maxCodes      = 100
)

var codeForm = regexp.MustCompile(`^["']?([1-5]\d\d|[A-Z]+[-_]?\d+|[A-Za-z]+(_[A-Za-z]+)+)["'.]?$`)

// variable sums up what the reasons of one shape have at one position.
type variable struct {
	values   []string // the distinct ones, up to one more than maxCodes
	messages uint64
	hasGap   bool // a reason itself has a gap here, which no pattern can tell from other values
	hasOther bool // a value lacks the form of a code
}

func (v *variable) add(value string, messages uint64) {
	v.messages += messages
	v.hasGap = v.hasGap || value == gap
	if len(v.values) <= maxCodes && !slices.Contains(v.values, value) {
		v.values = append(v.values, value)
		v.hasOther = v.hasOther || !codeForm.MatchString(value)
	}
}

// holdsData tells data from codes, of which there are few, and which repeat or look like codes.
func (v *variable) holdsData() bool {
	distinct := uint64(len(v.values))
	seldomRepeats := distinct >= minDataValues && 2*distinct > v.messages
	return v.hasGap || distinct > maxCodes || seldomRepeats && v.hasOther
}
