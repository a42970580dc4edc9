package snapshot

import (
	"hash/crc32"
	"io"

	"github.com/spoolraft/spoolraft/fsm"
)

// LoadInPlace is like [Load], but leaves the payloads where they are, so that it needs neither memory nor disk
// space for them. The machine refers to them in file, which must hold the bytes of r from offset 0.
func LoadInPlace(r io.Reader, file fsm.Place) (*fsm.Machine, Summary, error) {
	return load(r, nil, file, func(*fsm.Machine) error { return nil })
}

// blockPlace says where a block is stored. The file is nil unless payloads stay in place.
type blockPlace struct {
	file fsm.Place
	end  int64
}

// inPlace passes over a text and returns its location, which is valid until the next call.
func (d *decoder) inPlace() *fsm.Placed {
	text := d.Sized(fsm.MaxTextBytes)
	d.lastPlaced = fsm.Placed{
		In: d.block.file, At: d.block.end - int64(len(d.Rest)+len(text)), Bytes: uint32(len(text)), Sum: crc32.Checksum(text, castagnoli),
	}
	return &d.lastPlaced
}
