package fsm

import "encoding/binary"

// appendChannelFields appends the fields of the commands that act on one of these:
//
//   - a configuration document
//   - a claim, which reserves a deduplication key while a channel processes it
//   - a mark, which records how far a channel has read a source
func appendChannelFields(dst []byte, c *Command, has fieldSet) []byte {
	if has&hasDocument != 0 {
		dst = append(dst, byte(c.Kind))
		dst = appendString(dst, c.Name)
		dst = binary.AppendUvarint(dst, c.Version)
	}
	if has&hasClaim != 0 {
		dst = appendString(dst, c.Name)
		dst = append(dst, c.Key[:]...)
		dst = append(dst, c.Owner[:]...)
	}
	if has&hasWindow != 0 {
		dst = binary.AppendUvarint(dst, uint64(c.WindowSeconds))
	}
	if has&hasLapse != 0 {
		dst = binary.AppendUvarint(dst, uint64(c.LapseMs))
	}
	if has&hasMaxKeys != 0 {
		dst = binary.AppendUvarint(dst, uint64(c.MaxKeys))
	}
	if has&hasMark != 0 {
		dst = appendString(dst, c.Name)
		dst = append(dst, c.Source[:]...)
		dst = binary.AppendUvarint(dst, c.Generation)
		dst = binary.AppendUvarint(dst, c.After)
		dst = binary.AppendUvarint(dst, c.Offset)
	}
	if has&hasOnce != 0 {
		dst = binary.AppendUvarint(dst, uint64(c.WindowSeconds))
		if c.WindowSeconds > 0 {
			dst = append(dst, c.Key[:]...)
			dst = append(dst, c.Owner[:]...)
			dst = binary.AppendUvarint(dst, uint64(c.MaxKeys))
		}
	}
	return dst
}

func (d *decoder) channelFields(c, last *Command, has fieldSet) {
	if has&hasDocument != 0 {
		c.Kind, c.Name, c.Version = DocumentKind(d.Byte()), d.name(last.Name), d.Uvarint()
	}
	if has&hasClaim != 0 {
		c.Name = d.name(last.Name)
		copy(c.Key[:], d.Fixed(len(c.Key)))
		copy(c.Owner[:], d.Fixed(len(c.Owner)))
	}
	if has&hasWindow != 0 {
		c.WindowSeconds = d.Uint32()
	}
	if has&hasLapse != 0 {
		c.LapseMs = d.Uint32()
	}
	if has&hasMaxKeys != 0 {
		c.MaxKeys = d.Uint32()
	}
	if has&hasMark != 0 {
		c.Name = d.name(last.Name)
		copy(c.Source[:], d.Fixed(len(c.Source)))
		c.Generation, c.After, c.Offset = d.Uvarint(), d.Uvarint(), d.Uvarint()
	}
	if has&hasOnce != 0 {
		if c.WindowSeconds = d.Uint32(); c.WindowSeconds > 0 {
			copy(c.Key[:], d.Fixed(len(c.Key)))
			copy(c.Owner[:], d.Fixed(len(c.Owner)))
			c.MaxKeys = d.Uint32()
		}
	}
}

// appendJobFields appends the fields that only jobs take.
func appendJobFields(dst []byte, c *Command, has fieldSet) []byte {
	if has&hasName != 0 {
		dst = appendString(dst, c.Name)
	}
	if has&hasJob != 0 {
		dst = append(dst, byte(c.Action), byte(c.State))
		dst = appendString(dst, c.To)
		for _, n := range [...]uint64{c.AsOf.Last.Queue, c.AsOf.Last.Message, uint64(c.AsOf.AtMs), c.Expected} {
			dst = binary.AppendUvarint(dst, n)
		}
	}
	return dst
}

func (d *decoder) jobFields(c *Command, has fieldSet) {
	if has&hasName != 0 {
		c.Name = d.name("")
	}
	if has&hasJob != 0 {
		c.JobOrder = &JobOrder{
			Action: Action(d.Byte()), State: MessageState(d.Byte()), To: d.name(""),
			AsOf: Point{Last: MessageID{d.Uvarint(), d.Uvarint()}, AtMs: d.timeMs()}, Expected: d.Uvarint(),
		}
	}
}
