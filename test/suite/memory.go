package main

import "syscall"

const (
	memoryDir  = "/dev/shm"
	memoryRoom = 4 << 30 // tests use less than 1 GiB at a time
	noExec     = 8       // ST_NOEXEC, as containers mount it; tests run what they build
)

// memory is a directory in memory with room for what tests write, or else empty.
func memory() string {
	var fs syscall.Statfs_t
	if err := syscall.Statfs(memoryDir, &fs); err != nil || fs.Flags&noExec != 0 || fs.Bavail*uint64(fs.Bsize) < memoryRoom {
		return ""
	}
	return memoryDir
}
