//go:build unix

package rewrite

import "golang.org/x/sys/unix"

// Allocate maps memory outside Go's heap, where it does not raise the garbage collector's target.
func Allocate(size int) ([]byte, error) {
	return unix.Mmap(-1, 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
}

// Free unmaps memory from Allocate.
func Free(memory []byte) { _ = unix.Munmap(memory) } // it fails only for what was not mapped
