//go:build unix

package merge

import "golang.org/x/sys/unix"

// allocate maps memory outside Go's heap, where the collector would allow as much garbage again.
func allocate(size int) ([]byte, error) {
	return unix.Mmap(-1, 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
}

func free(memory []byte) { _ = unix.Munmap(memory) } // it fails only for what was not mapped
