package ownersocket

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
)

// maxAddress is how long the path of a socket may be: 107 bytes on Linux, 103 on macOS.
const maxAddress = len(syscall.RawSockaddrUnix{}.Path) - 1

// hasProc is whether /proc/self/fd leads into an open directory. Tests clear it to take the way of macOS.
var hasProc = runtime.GOOS == "linux"

// withAddress calls use with the socket's path, or with a shorter way to it.
func withAddress[T any](dir string, use func(addr string) (T, error)) (none T, _ error) {
	// A relative path that begins with @ would name an abstract socket, which anybody can open.
	path, err := filepath.Abs(filepath.Join(dir, Name))
	switch {
	case err == nil && len(path) <= maxAddress:
		return use(path)
	case hasProc:
		return throughProc(dir, use)
	case err != nil:
		return none, err
	}
	return throughLink(filepath.Dir(path), use)
}

// throughProc needs no writable directory, which a container may lack.
func throughProc[T any](dir string, use func(addr string) (T, error)) (none T, _ error) {
	d, err := os.Open(dir)
	if err != nil {
		return none, err
	}
	defer d.Close() //nolint:errcheck // it was only read
	return use(fmt.Sprintf("/proc/self/fd/%d/%s", d.Fd(), Name))
}

// throughLink puts the link into a private directory, where nobody else can redirect it. TMPDIR may be too long itself.
func throughLink[T any](dir string, use func(addr string) (T, error)) (none T, _ error) {
	private, err := os.MkdirTemp("/tmp", "cpnode-")
	if err != nil {
		return none, err
	}
	defer os.RemoveAll(private)
	link := filepath.Join(private, "data")
	if err := os.Symlink(dir, link); err != nil {
		return none, err
	}
	return use(filepath.Join(link, Name))
}
