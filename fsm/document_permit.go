package fsm

import (
	"encoding/base64"
	"encoding/binary"
	"iter"
)

// Permit lists the documents under which a node has allowed a request, such as an API key or a channel, each
// with the version that the node knew. The machine refuses a command or a query with [CodeStalePermit] if
// one of them has changed since, so a node that is behind cannot act on a revoked permission. The zero value
// lists nothing, and is never stale.
type Permit struct {
	binary string // for each document: its kind, the length of its name, the name, and a version of 8 bytes
}

const (
	// withPermit takes the place of an op number in a list of commands. The permit that follows it applies to
	// all later commands of the list, up to the next permit. Consecutive requests with one API key thus share
	// its bytes.
	withPermit = 0x7e

	permitVersionBytes = 8
	maxPermitBytes     = 4 << 10 // enough for an API key and the longest chain of channel calls
)

// PermitOf returns the permit for one version of a document. Version 0 means that the document does not
// exist. The name must be valid.
func PermitOf(kind DocumentKind, name string, version uint64) Permit {
	b := append([]byte{byte(kind), byte(len(name))}, name...)
	return Permit{string(binary.LittleEndian.AppendUint64(b, version))}
}

// And returns a permit that lists the documents of both.
func (p Permit) And(other Permit) Permit { return Permit{p.binary + other.binary} }

// Documents yields the kind of each listed document, with its name and version.
func (p Permit) Documents() iter.Seq2[DocumentKind, DocumentInfo] {
	return func(yield func(DocumentKind, DocumentInfo) bool) {
		for rest := p.binary; rest != ""; {
			kind, nameEnd := DocumentKind(rest[0]), 2+int(rest[1])
			end := nameEnd + permitVersionBytes
			if !yield(kind, DocumentInfo{Name: rest[2:nameEnd], Version: binary.LittleEndian.Uint64([]byte(rest[nameEnd:end]))}) {
				return
			}
			rest = rest[end:]
		}
	}
}

// canPermit reports whether a permit may name a document of this kind.
func (k DocumentKind) canPermit() bool { return k >= ChannelDocument && k <= ScheduleDocument }

func (p Permit) wellFormed() bool {
	for rest := p.binary; rest != ""; rest = rest[2+int(rest[1])+permitVersionBytes:] {
		if len(rest) < 2 || len(rest) < 2+int(rest[1])+permitVersionBytes || !DocumentKind(rest[0]).canPermit() {
			return false
		}
	}
	return true
}

// MarshalText returns the permit in base64.
func (p Permit) MarshalText() ([]byte, error) {
	return base64.StdEncoding.AppendEncode(nil, []byte(p.binary)), nil
}

// UnmarshalText reverses [Permit.MarshalText].
func (p *Permit) UnmarshalText(text []byte) error {
	b, err := base64.StdEncoding.AppendDecode(nil, text)
	read := Permit{string(b)}
	if err != nil || !read.wellFormed() {
		return ErrMalformed
	}
	*p = read
	return nil
}

// permit returns the permit of the next command in a list, given that of the previous command.
func (d *decoder) permit(previous Permit) Permit {
	if len(d.Rest) == 0 || d.Rest[0] != withPermit {
		return previous
	}
	d.Byte()
	p := Permit{d.String(maxPermitBytes)}
	d.expect(p != previous && p.wellFormed())
	return p
}

// Honors reports whether every document of a permit still has the version that the permit lists.
func (m *Machine) Honors(p Permit) bool {
	for kind, listed := range p.Documents() {
		if d, _ := m.document(kind, listed.Name); d.version != listed.Version {
			return false
		}
	}
	return true
}
