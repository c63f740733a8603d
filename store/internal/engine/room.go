package engine

import "math"

// boltAllocStep is the minimum step by which bbolt grows a file.
const boltAllocStep = 16 << 20

// Room is how many more bytes the state may take before the file reaches Options.MaxBytes, free pages included. It
// can be negative, and is very large when there is no limit or no file.
func (e *Engine) Room() int64 {
	e.mu.RLock()
	defer e.mu.RUnlock()
	return e.room()
}

// room requires mu.
func (e *Engine) room() int64 {
	if e.db == nil || e.options.MaxBytes == 0 {
		return math.MaxInt64 / 2
	}
	tx, err := e.db.Begin(false)
	if err != nil {
		return math.MaxInt64 / 2
	}
	used := tx.Size()
	_ = tx.Rollback() // fails only when it is closed
	b := e.db.Stats()
	free := int64(b.FreePageN+b.PendingPageN) * int64(e.db.Info().PageSize)
	buffered, _ := e.Buffered()
	return int64(e.options.MaxBytes) - boltAllocStep - used + free - int64(buffered)
}
