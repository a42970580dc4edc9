// Package typos writes a name in the ways in which people get it wrong.
package typos

import (
	"slices"
	"strings"
)

var otherPrefix = strings.NewReplacer("Spooler", "Spoolraft", "Spoolraft", "Spooler", "SPOOLER", "SPOOLRAFT", "SPOOLRAFT", "SPOOLER")

// Of returns a name with the other prefix, and with each character missing, doubled, replaced, and swapped with the next.
func Of(name string) []string {
	all := []string{otherPrefix.Replace(name)}
	for i := range len(name) {
		before, here, after := name[:i], name[i:i+1], name[i+1:]
		all = append(all, before+after, before+here+here+after, before+"Z"+after)
		if after != "" {
			all = append(all, before+after[:1]+here+after[1:])
		}
	}
	return slices.DeleteFunc(all, func(typed string) bool { return strings.EqualFold(typed, name) })
}
