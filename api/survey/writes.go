package survey

import (
	"slices"

	"github.com/cpnode/cpnode/store"
)

const (
	// By default no file goes within two minutes: it is merged after one, and kept for another.
	slotMs = 2000
	slots  = 60
	// maxFiles bounds the walk back in time: a cluster that commits more in that time has fewer slots.
	maxFiles = 200_000
)

// writes reads what was written lately off the newest files, so that a page has a history as soon
// as it opens. The slot that has not ended yet is left out.
func (w *walk) writes() error {
	var last uint64
	if err := w.read(func(tx *store.ReadTx) error { last = tx.Meta().LastFileID; return nil }); err != nil {
		return err
	}
	bytes := make([]int64, slots)
	newest := w.now()/slotMs - 1
	var reached int64 // how many slots back
	for floor := last - min(last, maxFiles); last > floor && reached < slots; {
		after := last - min(last, uint64(w.rows))
		err := w.read(func(tx *store.ReadTx) error {
			return tx.Files(after, func(f *store.File) bool {
				back := newest - f.CommittedAt/slotMs
				reached = max(reached, back)
				if f.ID <= last && f.Reason == store.FileReasonProduce && back >= 0 && back < slots {
					bytes[back] += f.Size
				}
				return f.ID < last
			})
		})
		if err != nil {
			return err
		}
		last = after
	}
	if last > 0 && reached > 0 {
		bytes = bytes[:min(reached, slots)]
	}
	slices.Reverse(bytes)
	w.found.all.BytesWritten = bytes
	return nil
}
