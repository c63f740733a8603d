package survey

import (
	"slices"

	"github.com/cpnode/cpnode/store"
)

const (
	// BytesWritten covers two minutes, in slots of slotMs. By default no file is deleted sooner: it is merged after one
	// minute, and kept for another.
	slotMs = 2000
	slots  = 60
	// maxFiles limits how many files are read. A cluster that commits more in two minutes gets fewer slots.
	maxFiles = 200_000
)

// scanRecentWrites fills BytesWritten from the sizes and commit times of the newest files, so that the web UI has a chart as
// soon as it opens. The slot that has not ended yet is left out.
func (sc *scan) scanRecentWrites() error {
	var last uint64
	if err := sc.read(func(tx *store.ReadTx) error { last = tx.Meta().LastFileID; return nil }); err != nil {
		return err
	}
	bytes := make([]int64, slots)
	newest := sc.now()/slotMs - 1
	var reached int64 // the age, in slots, of the oldest file that was read
	// Files are iterated in ascending order of id, so go back in chunks: each transaction reads the ids in (after, last].
	for floor := last - min(last, maxFiles); last > floor && reached < slots; {
		after := last - min(last, uint64(sc.rowsPerTx))
		err := sc.read(func(tx *store.ReadTx) error {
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
	// If older files were left unread, drop the slots that they may belong to, which would show too few bytes.
	if last > 0 && reached > 0 {
		bytes = bytes[:min(reached, slots)]
	}
	slices.Reverse(bytes)
	sc.result.all.BytesWritten = bytes
	return nil
}
