//go:build !linux

package durable

import (
	"os"
	"syscall"
)

func openNameless(string) (fd int, err error) { return -1, syscall.EOPNOTSUPP }

// SyncData puts a file on disk.
func SyncData(f *os.File) error { return f.Sync() }
