//go:build !unix

package merge

func allocate(size int) ([]byte, error) { return make([]byte, size), nil }

func free([]byte) {}
