package snapshot

import (
	"errors"

	"github.com/spoolraft/spoolraft/fsm"
)

// From format version 6 on, one of these bytes says in what form a text is stored. The numbers are part of
// the format.
const (
	textPlain  = 0
	textShared = 1 // The text is in the record of the message's publish.
	// textCompressed is added to either form if the payload is compressed. The number of bytes saved follows.
	textCompressed = 2
)

// appendText appends the stored text of a message or a publish, or says where it is.
func appendText(dst []byte, m *fsm.MessageRecord, files *numbered, version uint32) []byte {
	if m.Shares {
		return appendForm(dst, textShared, m.Saved)
	}
	if version >= 6 {
		dst = appendForm(dst, textPlain, m.Saved)
	}
	if m.Placed != nil {
		return files.append(dst, m.Placed)
	}
	return appendString(dst, m.Payload)
}

func appendForm(dst []byte, form byte, saved uint32) []byte {
	if saved == 0 {
		return append(dst, form)
	}
	return appendUvarints(append(dst, form+textCompressed), uint64(saved))
}

func (d *decoder) text(m *fsm.MessageRecord, placed bool) {
	form := byte(textPlain)
	if d.version >= 6 {
		form = d.Byte()
	}
	if form&textCompressed != 0 {
		if m.Saved = d.Uint32(); m.Saved > 0 {
			form -= textCompressed
		}
	}
	switch {
	case form == textShared && m.Publication != nil && !placed:
		m.Shares = true
	case form != textPlain:
		d.Fail()
	case placed:
		m.Placed = d.placed()
	case d.block.file != nil:
		m.Placed = d.inPlace()
	default:
		m.Payload = d.String(fsm.MaxTextBytes)
	}
}

func appendShared(dst []byte, topic uint64, m *fsm.MessageRecord, files *numbered, version uint32) []byte {
	return appendPooled(append(dst, recordShared), topic, m, files, version)
}

// appendPooled appends the fields that [decoder.shared] reads.
func appendPooled(dst []byte, holder uint64, m *fsm.MessageRecord, files *numbered, version uint32) []byte {
	dst = appendUvarints(dst, holder, m.Number, uint64(m.CreatedAtMs))
	return appendText(appendBool(dst, m.Placed != nil), m, files, version)
}

func (d *decoder) shared() (topic uint64, m fsm.MessageRecord) {
	topic, m.Number, m.CreatedAtMs = d.Uvarint(), d.Uvarint(), d.Int63()
	d.text(&m, d.Bool())
	return topic, m
}

// textSource supplies the texts of a snapshot that is being written.
type textSource struct {
	files   *numbered // nil if the snapshot must contain the texts that are in files
	salvage Salvage
	from    fsm.PlaceReader
	lost    lossFinder
}

// prepare reads m's text from its file if the snapshot must contain it, and makes room for m in out. It
// reports false if the snapshot has failed.
func (s *textSource) prepare(out *blockWriter, holder uint64, m *fsm.MessageRecord, version uint32) bool {
	if m.Placed != nil && s.files == nil && out.err == nil {
		text, err := s.from.Read(m.Placed)
		if err != nil && s.salvage != nil {
			text, err = s.salvage(fsm.Stored{ID: fsm.MessageID{Queue: holder, Message: m.Number}, Placed: *m.Placed}, err)
		}
		if err == nil {
			m.Payload, m.Placed = text, nil
		} else if !errors.Is(err, ErrLeaveOut) || version < 4 {
			out.err = err
		} else {
			m.Placed = new(*m.Placed) // The original belongs to the state.
			m.Placed.In = fsm.Nowhere
		}
	}
	out.room(len(m.Payload))
	return out.err == nil
}
