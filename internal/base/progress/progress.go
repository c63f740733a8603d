// Package progress shows how far the reading of something large has come.
package progress

import "io"

// Reader reads from another one, and shows how much of how much it has read. Without Show it does not.
type Reader struct {
	From  io.Reader
	Total int64
	Show  func(done, total int64)

	done int64
}

// Read reads on, and shows it.
func (r *Reader) Read(b []byte) (int, error) {
	n, err := r.From.Read(b)
	r.done += int64(n)
	if r.Show != nil {
		r.Show(r.done, r.Total)
	}
	return n, err
}
