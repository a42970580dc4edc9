//go:build !linux

package storage

import "syscall"

func DropCachedPages(syscall.Conn, int64, int64) {}
