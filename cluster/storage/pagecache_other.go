//go:build !linux

package storage

import "syscall"

func dropCachedPages(syscall.Conn, int64, int64) {}
