package snapshot

import (
	"bufio"
	"errors"
	"io"
)

// Intact reports whether a snapshot is complete and all its blocks match their checksums. It decodes no
// records, so its speed is limited only by how fast r can be read.
func Intact(r io.Reader) bool {
	in := &blockReader{r: bufio.NewReader(r)}
	if err := in.preamble(); err != nil && !errors.Is(err, errRefers) {
		return false
	}
	for {
		kind, _, err := in.next()
		if err != nil || kind == blockEnd {
			return err == nil && in.end() == nil
		}
	}
}
