package durable

import (
	"os"

	"golang.org/x/sys/unix"
)

func openNameless(dir string) (fd int, err error) {
	return unix.Open(dir, unix.O_TMPFILE|unix.O_RDWR|unix.O_CLOEXEC, 0o600)
}

// SyncData puts the content of a file on disk, but not its times.
func SyncData(f *os.File) error { return unix.Fdatasync(int(f.Fd())) }
