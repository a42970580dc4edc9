package fsm

import "sort"

// compressing is the [Place] of a run that a caller has written to a place of its own as it was sent. It
// reads as the raw texts, starting at offset 0.
type compressing struct {
	in    Place
	texts []movedText
	end   int64 // the offset at which the run ends in the caller's place
}

// movedText describes one text of a [compressing] place.
type movedText struct {
	layout  payloadLayout
	rawEnd  int64
	sentAt  int64 // the offset in the caller's place
	sentSum uint32
	kept    string // the raw text, if it cannot be derived from the caller's place
}

func (c *compressing) textAt(offset int64) *movedText {
	if i := sort.Search(len(c.texts), func(i int) bool { return c.texts[i].rawEnd > offset }); i < len(c.texts) {
		return &c.texts[i]
	}
	return nil
}

// ReadAt gives zeros for a damaged text, which then fails its checksum without harming its neighbors.
func (c *compressing) ReadAt(p []byte, offset int64) (n int, err error) {
	for n < len(p) {
		at := offset + int64(n)
		t := c.textAt(at)
		if t == nil {
			return n, ErrBadCopy
		}
		raw, ok := t.kept, true
		if raw == "" {
			sent, err := readPlace(c.in, t.sentAt, t.layout.sentText())
			if err != nil && len(sent) < int(t.layout.sentText()) {
				return n, err
			}
			raw, ok = t.layout.recompress(string(sent))
		}
		if !ok {
			raw = string(make([]byte, t.layout.text()))
		}
		n += copy(p[n:], raw[len(raw)-int(t.rawEnd-at):])
	}
	return n, nil
}

// ReadFailed implements [RepairablePlace].
func (c *compressing) ReadFailed() { (&Placed{In: c.in}).reportFailure() }

// callersPlace returns the place that was passed to [Machine.Move].
func callersPlace(p Place) Place {
	if c, ok := p.(*compressing); ok {
		return c.in
	}
	return p
}

// Referable reports whether a snapshot can refer to p, which is from [SavedQueue.Records] or
// [Image.SharedPayloads]. It cannot if a caller has moved a compressed text to a place as it was sent.
func (p *Placed) Referable() bool {
	_, converts := p.In.(*compressing)
	return !converts
}

// runAsSent takes a run with raw texts, and returns it with the sent text of each message.
func (i *Image) runAsSent(raw Run) (Run, error) {
	if i.raw {
		return raw, nil
	}
	run, converted := raw, false
	run.Texts, run.Bytes, run.ends = nil, 0, make([]uint32, len(raw.ends))
	moved := make([]movedText, len(raw.Texts))
	for n, text := range raw.Texts {
		x, users := i.usersOf(MessageID{raw.queue, raw.first + uint64(raw.after[n])})
		sent := ""
		if len(users) > 0 {
			var err error
			if sent, err = x.expand(text); err != nil {
				return Run{}, err
			}
		}
		moved[n] = movedText{layout: x, rawEnd: int64(raw.ends[n]), sentAt: int64(run.Bytes), sentSum: x.sum}
		if sent != text {
			converted, moved[n].sentSum = true, sumOf(sent)
			if _, ok := x.recompress(sent); !ok {
				moved[n].kept = text
			}
		}
		run.ends[n] = uint32(run.Bytes + len(sent))
		for range max(len(users), 1) { // A removed message leaves an empty text.
			run.Texts, run.Bytes = append(run.Texts, sent), run.Bytes+len(sent)
		}
	}
	if converted {
		run.moved, run.ends = moved, raw.ends
	}
	return run, nil
}

// rawPlace returns where the raw texts of r can be read, once r.Texts are at the given location.
func (r *Run) rawPlace(in Place, at int64) (Place, int64) {
	if r.moved == nil || in == Nowhere {
		return in, at
	}
	c := &compressing{in: in, end: at + int64(r.Bytes)}
	for _, t := range r.moved {
		t.sentAt += at
		c.texts = append(c.texts, t)
	}
	return c, 0
}
