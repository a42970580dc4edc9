package worker

import "io"

// readerIsGone always reports false, because on Windows only a write can detect that a pipe is closed.
func readerIsGone(io.Writer) bool { return false }
