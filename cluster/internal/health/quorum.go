package health

import (
	"cmp"
	"slices"
)

// QuorumValue returns the best value that enough followers for a quorum all reach, and reports false if too few have a
// value. The function better orders the values from the best to the worst.
//
// A leader with n followers has a quorum with (n+1)/2 of them. The best such set is the start of the sorted values, and its
// last value is the one that all of its members reach. A leader without followers needs none, and has no such value.
func QuorumValue[T cmp.Ordered](values []T, followers int, better func(a, b T) int) (value T, ok bool) {
	needed := (followers + 1) / 2
	if needed == 0 || needed > len(values) {
		return value, false
	}
	return slices.SortedFunc(slices.Values(values), better)[needed-1], true
}
