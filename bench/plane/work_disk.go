package plane

import (
	"context"
	"os"
	"path/filepath"

	"github.com/cpnode/cpnode/internal/base/durable"
)

const diskPageBytes = 4096

// disk measures the latency of durable writes.
func (r *runner) disk() {
	r.step("disk")
	r.diskSync()
	r.withBareRows(1, 0, func(b *bareRows) {
		s := r.measure(1, r.options.Duration/2, func(context.Context, int) error {
			b.rows++
			return b.put(b.rows-1, b.rows)
		})
		r.add("disk", "bbolt commit of one row", "calls/s", s.figures())
	})
}

func (r *runner) diskSync() {
	f, err := os.Create(filepath.Join(r.dir, "sync"))
	if !r.check(err) {
		return
	}
	page := make([]byte, diskPageBytes)
	s := r.measure(1, r.options.Duration/2, func(context.Context, int) error {
		if _, err := f.Write(page); err != nil {
			return err
		}
		return durable.SyncData(f)
	})
	r.add("disk", "append 4 KiB, fdatasync", "calls/s", s.figures())
	r.check(f.Close(), os.Remove(f.Name()))
}
