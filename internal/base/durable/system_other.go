//go:build !linux

package durable

import (
	"os"
	"syscall"
)

func openNameless(string) (fd int, err error) { return -1, syscall.EOPNOTSUPP }

// SyncData puts a file on disk. On macOS, whose fsync leaves the data in the drive's cache, os.File.Sync uses
// F_FULLFSYNC. So whatever syncs must go through it, as bbolt and raft-wal do, and never through a system call.
func SyncData(f *os.File) error { return f.Sync() }
