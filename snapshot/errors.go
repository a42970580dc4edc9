package snapshot

import (
	"fmt"

	"github.com/spoolraft/spoolraft/fsm"
)

// DamagedError reports that the bytes are not a complete, unaltered snapshot. No part of such a
// snapshot can be used.
type DamagedError struct {
	Offset int64  // the start of the block in which the damage was found
	What   string // a description for users
}

func (e *DamagedError) Error() string {
	return fmt.Sprintf("the snapshot is damaged at byte %d: %s; use another snapshot", e.Offset, e.What)
}

// VersionError reports that a snapshot seems intact, but was written by a later release.
type VersionError struct {
	Version uint32      // the format version
	Rules   fsm.Version // the version of the state machine's rules that the snapshot uses, or 0 if the format version is already too new
}

func (e *VersionError) Error() string {
	what := fmt.Sprintf("its format is %d, but this version supports formats 1 to %d", e.Version, Version)
	if e.Rules > 0 {
		what = fmt.Sprintf("it requires log version %d, but this version supports up to %d", e.Rules, fsm.LastVersion)
	}
	return "the snapshot was written by a later version: " + what + "; run the version that wrote it, or a later one"
}
