package budget

// holdList is a list that is linked through its holds, so that adding one allocates nothing.
type holdList struct{ oldest, newest *Hold }

func (l *holdList) push(h *Hold) {
	h.older = l.newest
	if l.newest == nil {
		l.oldest = h
	} else {
		l.newest.newer = h
	}
	l.newest = h
}

func (l *holdList) remove(h *Hold) {
	if h.older == nil {
		l.oldest = h.newer
	} else {
		h.older.newer = h.newer
	}
	if h.newer == nil {
		l.newest = h.older
	} else {
		h.newer.older = h.older
	}
	h.older = nil
	h.newer = nil
}
