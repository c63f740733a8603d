package boltfile

import (
	"os"

	"golang.org/x/sys/unix"
)

// readAhead asks the kernel to prefetch the first size bytes of a file sequentially. Without it, a walk over the trees
// would wait for the disk once for every page that is not in the page cache.
func readAhead(f *os.File, size int64) {
	const step = 128 << 10 // Linux may ignore what one call asks for beyond that
	for at := int64(0); at < size; at += step {
		_ = unix.Fadvise(int(f.Fd()), at, step, unix.FADV_WILLNEED) // the walk reports what cannot be read
	}
}
