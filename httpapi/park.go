package httpapi

// park moves the rest of a long poll to a goroutine that needs very little memory. It reports
// false if the connection cannot be parked.
func (w *waiter) park() bool {
	c := w.c
	response := w.conn.Park(c.w, c.r)
	if response == nil {
		return false
	}
	c.w, c.ec = response, nil
	c.resume = func() {
		response.Finish(c.start.Add(writeTimeout), w.wake, func() {
			c.runAndEnd(func() *problem { return w.run(w.listen) })
		})
	}
	return true
}
