package main

import "syscall"

const (
	memoryDir  = "/dev/shm"
	memoryRoom = 4 << 30 // tests use less than 1 GiB at a time
	noExec     = 8       // ST_NOEXEC, as in containers; tests execute what they build
)

// memory returns a tmpfs directory with enough space for the tests' files, or "".
func memory() string {
	var fs syscall.Statfs_t
	if err := syscall.Statfs(memoryDir, &fs); err != nil || fs.Flags&noExec != 0 || fs.Bavail*uint64(fs.Bsize) < memoryRoom {
		return ""
	}
	return memoryDir
}
