package storage

import "io/fs"

// ownerIn returns no owner, because new files inherit their directory's permissions on Windows.
func ownerIn(fs.FileInfo) owner { return owner{} }
