// Package disks runs nodes on real ext4, XFS and Btrfs file systems, on loop devices of their own. It needs root on
// Linux. With -binary, it tests another build of the server.
package disks
