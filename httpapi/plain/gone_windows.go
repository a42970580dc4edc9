package plain

// IsGone would report whether the client has disconnected, but always returns false on Windows. A message
// that is leased to a disconnected client therefore returns to its queue only when the lease ends.
func (c *Conn) IsGone() bool { return false }

func (c *Conn) IsReset() bool { return false }
