package fsm

import "fmt"

// RawForm is the length and checksum of a compressed text, which the state's hash covers.
type RawForm struct{ Bytes, Sum uint32 }

// Expand makes a record like those of [SavedQueue.Records] give its text as it was sent. It needs the text or
// its location, so Shares must not be set. The error is an [*UnreadError].
func (r *MessageRecord) Expand() error {
	if r.Placed != nil {
		raw := *r.Placed
		raw.layout = storedAs(raw.Bytes, raw.Sum, r.Saved, r.Traced, r.Enveloped)
		if r.Placed = new(raw.asSent()); r.Saved > 0 {
			r.RawForm, r.Saved = RawForm{raw.Bytes, raw.Sum}, 0
		}
		return nil
	}
	if r.Saved == 0 {
		return nil
	}
	if !r.fits() {
		return &UnreadError{ErrBadCopy}
	}
	form := RawForm{uint32(len(r.Payload)), sumOf(r.Payload)}
	sent, err := storedAs(form.Bytes, form.Sum, r.Saved, r.Traced, r.Enveloped).expand(r.Payload)
	if err == nil {
		r.RawForm, r.expanded, r.Payload, r.Saved = form, forms{r.Payload, sent}, sent, 0
	}
	return err
}

// Compress reverses [MessageRecord.Expand], also for a record that was serialized, or whose text was moved.
// It fails if the text was changed. It can also fail if the record has lost its raw text, and another kind of
// processor or another release compressed that.
func (r *MessageRecord) Compress() error {
	if r.RawForm == (RawForm{}) {
		return nil
	}
	sentBytes := uint32(len(r.Payload))
	if r.Placed != nil {
		sentBytes = r.Placed.Bytes
	}
	x := storedAs(r.RawForm.Bytes, r.RawForm.Sum, sentBytes-r.RawForm.Bytes, r.Traced, r.Enveloped)
	if possible := r.fits() && sentBytes > r.RawForm.Bytes; !possible || !r.compressTo(x) {
		return fmt.Errorf("the payload of message %d does not compress to its stored bytes, because it was changed, or was compressed "+
			"by another kind of processor or release: copy the records of SavedQueue.Records unchanged", r.Number)
	}
	r.Saved, r.RawForm, r.expanded = x.saved, RawForm{}, forms{}
	return nil
}

func (r *MessageRecord) compressTo(x payloadLayout) bool {
	p := r.Placed
	if p == nil {
		raw, ok := r.expanded.raw, r.Payload == r.expanded.sent
		if !ok {
			raw, ok = x.recompress(r.Payload)
		}
		if ok {
			r.Payload = raw
		}
		return ok
	}
	if raw := p.Raw(); raw.Bytes == x.text() {
		r.Placed = &raw
		return true
	}
	// The text is in a place of the caller. If it cannot be read yet, its checksum is verified when it is.
	moved := movedText{layout: x, rawEnd: int64(x.text()), sentSum: p.Sum}
	if sent, _ := readPlace(p.In, p.At, p.Bytes); len(sent) == int(p.Bytes) {
		if _, ok := x.recompress(string(sent)); !ok {
			return false
		}
		moved.sentSum = sumOf(string(sent))
	}
	run := Run{Bytes: int(p.Bytes), moved: []movedText{moved}}
	r.Placed = &Placed{Bytes: x.text(), Sum: x.sum}
	r.Placed.In, r.Placed.At = run.rawPlace(p.In, p.At)
	return true
}
