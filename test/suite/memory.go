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
func makeTempDir() (string, error) {
	const name = "cpnode-tests"
	parent := cmp.Or(memory(), os.TempDir())
	usual := filepath.Join(parent, name)
	if os.Mkdir(usual, 0o700) == nil {
		return usual, nil
	}
	return os.MkdirTemp(parent, name+"-")
}

// memory returns a tmpfs directory with enough space for the tests' files, or "".
func memory() string {
	var fs syscall.Statfs_t
	if err := syscall.Statfs(memoryDir, &fs); err != nil || fs.Flags&noExec != 0 || fs.Bavail*uint64(fs.Bsize) < memoryRoom {
		return ""
	}
	return memoryDir
}
