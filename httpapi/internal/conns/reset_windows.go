package conns

import "net/http"

// IsReset always reports false on Windows. A message that is leased to a disconnected client therefore returns to
// its queue only when the lease ends.
func IsReset(*http.Request) bool { return false }

// isClosedByClient always reports false on Windows, so bytes behind a request hide that its client has left.
func (*socket) isClosedByClient() bool { return false }
