//go:build !unix

package rewrite

// Allocate returns memory on Go's heap.
func Allocate(size int) ([]byte, error) { return make([]byte, size), nil }

// Free leaves the memory to the garbage collector.
func Free([]byte) {}
