package plain

// IsGone always returns false on Windows. A message that is granted to a disconnected client
// returns to its queue when the lease ends.
func (c *Conn) IsGone() bool { return false }

func (c *Conn) IsReset() bool { return false }
