package format

import (
	"encoding/binary"
	"uuid"

	"github.com/spoolraft/spoolraft/fsm"
)

// UUIDOf makes a UUID of 128 bits. It overwrites the two variant bits and leaves the other bits unchanged.
func UUIDOf(high, low uint64) (u uuid.UUID) {
	binary.BigEndian.PutUint64(u[:], high)
	binary.BigEndian.PutUint64(u[8:], 2<<62|low&(1<<62-1))
	return u
}

// StableUUID returns an id as a version 8 UUID. Of the 122 bits that the UUID format leaves free, id.Queue
// fills the first 60 and id.Message the last 62.
func StableUUID(id fsm.StableID) uuid.UUID {
	return UUIDOf(id.Queue>>12<<16|8<<12|id.Queue&0xFFF, id.Message)
}

// Identity holds the ids that a message keeps when it moves. A field is empty if it does not apply.
type Identity struct {
	StableID       string `json:"stableId,omitempty"`
	FirstID        string `json:"firstId,omitempty"`
	FirstCreatedAt string `json:"firstCreatedAt,omitempty"`
}

// IdentityOf converts a stable id, which may be zero, and a birth, which may be nil.
func IdentityOf(id fsm.StableID, first *fsm.Birth) (out Identity) {
	if id != (fsm.StableID{}) {
		out.StableID = StableUUID(id).String()
	}
	if first != nil {
		out.FirstID, out.FirstCreatedAt = ID(first.ID), Time(first.AtMs)
	}
	return out
}
