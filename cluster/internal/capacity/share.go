package capacity

import "slices"

// margin is the part of a resource between the level at which it is full and its ceiling, at which nothing more is stored.
type margin struct {
	size int64
	left int64 // at most size, and negative beyond the ceiling
}

func newMargin(size, left int64) margin { return margin{max(size, 1), min(left, size)} }

// isPastGrading reports whether the part of the margin is used up in which large holders may still grow.
func (m margin) isPastGrading() bool { return m.size-m.left > m.size/gradedPart }

// shared returns the part of the margin that is divided equally.
func (m margin) shared() int64 { return max(m.left, 0) / sharedPart }

// share says how much of a full resource one holder may have. DESIGN.md gives the reasons.
type share struct {
	limit int64
	// A holder below this is too small to be a cause. Unlike the limit, it does not follow the measurements.
	small int64
}

const (
	gradedPart = 3       // Holders are refused in the order of their sizes while 1/gradedPart of the margin fills.
	minorPart  = 32      // A holder is small with less than 1/minorPart of what all have, and a quarter of the largest.
	minorEnd   = 5.0 / 6 // Such holders are refused in the order of their sizes until this much of the margin is used.
	sharedPart = 4       // All holders share 1/sharedPart of what is left of the margin equally.
	smallPart  = 16      // Holders are also small if they would all fit into 1/smallPart of the margin.
)

// shareOf is the rule for every resource. It sorts sizes, which has what each holder takes.
func shareOf(m margin, sizes []int64) share {
	slices.Sort(sizes)
	var largest, total int64
	for _, size := range sizes {
		largest = size
		total += size
	}
	used := float64(m.size-m.left) / float64(m.size)
	graded := int64(float64(largest/2) * (1 - gradedPart*used))
	minor := min(total/minorPart, largest/4)
	gradedMinor := int64(float64(minor) * (1 - used/minorEnd))
	equal := equalShare(m.shared(), sizes)
	return share{limit: max(graded, gradedMinor, equal), small: max(minor, equalShare(m.size/smallPart, sizes))}
}

// equalShare divides bytes equally among the holders of the sorted sizes and one newcomer. What a holder does not need
// goes to the others.
func equalShare(bytes int64, sizes []int64) int64 {
	for i, size := range sizes {
		if each := bytes / int64(len(sizes)-i+1); size > each {
			return each
		}
		bytes -= size
	}
	return bytes
}
