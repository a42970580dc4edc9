package httpapi

// park takes the long poll's connection from net/http, and continues the wait in a goroutine that needs
// very little memory. It reports false if the connection cannot be taken.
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
