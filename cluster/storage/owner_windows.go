package storage

import "io/fs"

// ownerIn returns no owner, because new files inherit their directory's permissions on Windows.
func ownerIn(fs.FileInfo) owner { return owner{} }

// linksOf counts every file as unshared, because a directory listing does not show hard links on Windows.
func linksOf(fs.FileInfo) (inode, links uint64) { return 0, 1 }
