package main

import (
	"cmp"
	"os"
	"path/filepath"
	"syscall"
)

const (
	memoryDir  = "/dev/shm"
	memoryRoom = 6 << 30 // a build from nothing needs about 2 GiB, and the tests less than 1 GiB at a time
	noExec     = 8       // ST_NOEXEC, as in containers; tests execute what they build
)

// makeTempDir creates the directory for the temporary files of a run. Its name is the same each time, unless another run
// has it, because Go repeats a test whose TMPDIR has changed instead of using its cached result.
func makeTempDir() (dir string, remove func(), err error) {
	const name = "cpnode-tests"
	parent := cmp.Or(memory(), os.TempDir())
	usual := filepath.Join(parent, name)
	// The lock ends with the process, so whoever gets it may remove what a killed run has left.
	lock, err := os.OpenFile(usual+".lock", os.O_CREATE|os.O_RDONLY, 0o600)
	if err == nil && syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) == nil {
		os.RemoveAll(usual)
		err = os.Mkdir(usual, 0o700)
		dir = usual
	}
	if dir == "" || err != nil {
		dir, err = os.MkdirTemp(parent, name+"-")
	}
	return dir, func() {
		os.RemoveAll(dir)
		_ = lock.Close() // it is nil if it could not be opened
	}, err
}

// memory returns a tmpfs directory with enough space for the tests' files, or "".
func memory() string {
	var fs syscall.Statfs_t
	if err := syscall.Statfs(memoryDir, &fs); err != nil || fs.Flags&noExec != 0 || fs.Bavail*uint64(fs.Bsize) < memoryRoom {
		return ""
	}
	return memoryDir
}
