package httpapi

// park moves the rest of a long poll to a goroutine that needs very little memory. It reports
// false if the connection cannot be parked.
func (w *waiter) park() bool {
	c := w.c
	answer := w.conn.Park(c.w, c.r)
	if answer == nil {
		return false
	}
	c.w, c.ec = answer, nil
	c.rest = func() {
		answer.Finish(c.start.Add(writeTimeout), w.ring, func() {
			c.through(func() *problem { return w.run(w.listen) })
		})
	}
	return true
}
