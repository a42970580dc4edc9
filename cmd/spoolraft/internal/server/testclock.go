package server

import (
	"os"
	"strconv"
	"strings"
	"time"
)

// clockOffsetFile is an environment variable for tests of clock jumps. It names a file that
// holds this node's clock offset in milliseconds.
const clockOffsetFile = "SPOOLRAFT_TEST_CLOCK_OFFSET_FILE"

// snapshotBytes is an environment variable that sets how many bytes of log trigger a snapshot.
// It lets tests cause snapshots with little data.
const snapshotBytes = "SPOOLRAFT_TEST_SNAPSHOT_BYTES"

// segmentBytes is an environment variable that sets the size of log segments. It lets tests
// fill a segment with little data.
const segmentBytes = "SPOOLRAFT_TEST_SEGMENT_BYTES"

// testBytes returns the size in an environment variable, or 0 to select the default.
func testBytes(variable string) int64 {
	n, err := strconv.ParseInt(os.Getenv(variable), 10, 64)
	if err != nil || n < 0 {
		return 0
	}
	return n
}

// testClock returns a clock for tests, or nil if the environment variable clockOffsetFile is not set. The
// clock adds the offset from that variable's file to the real time. It reads the file on every call, so
// that a test can change the offset.
func testClock() func() time.Time {
	path := os.Getenv(clockOffsetFile)
	if path == "" {
		return nil
	}
	return func() time.Time {
		text, _ := os.ReadFile(path) // A missing file means no offset.
		ms, _ := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
		return time.Now().Add(time.Duration(ms) * time.Millisecond)
	}
}
