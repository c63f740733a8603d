package convert

import (
	"errors"

	"github.com/cpnode/cpnode/internal/kafka/datum"
)

// A row group has up to 75,000 records, and decoding may expand each record up to datum.MaxBudget. The row group therefore has separate
// limits, which ordinary records do not reach. A row group's work is measured in steps: one for each value, cell, and bytesPerStep bytes.
const (
	bytesPerStep = 16
	// Once the work reaches throttleWork, a record's budget is proportional to the record's size. The limit stops the records that expand
	// greatly, and does not affect the other records.
	throttleWork = 64 << 20
	// Once the work reaches maxWork, no more records are decoded.
	maxWork = 1 << 30
	// Once a row group reaches throttleBytes, which is five times the size of its records, a record may expand only slightly.
	throttleBytes = 64 << 20
)

var errGroupBudget = errors.New("the records before it have grown too large when they were decoded")

// work returns the steps spent on the row group so far.
func (e *encoder) work() int64 {
	spent := e.arena.Spent
	added := e.group.Added()
	return int64(spent.Steps) + int64(added.Steps) + (int64(spent.Bytes)+int64(added.Bytes))/bytesPerStep
}

// setBudget limits the work and the memory for decoding a row's key and value, and for writing the row's cells. Once the row group has
// become expensive or large, the limits are proportional to the record's size. Beyond maxWork, the record is stored as raw bytes. Work is
// measured in steps: one for each value, each cell, and each bytesPerStep bytes.
func (e *encoder) setBudget(r *row) {
	size := len(r.key) + len(r.value) + len(r.headers)
	budget := datum.MaxBudget
	work := e.work()
	if work >= throttleWork { // the widest type has about 4,000 fields
		budget.Steps = min(budget.Steps, 16<<10+32*size)
		budget.Bytes = min(budget.Bytes, 128<<10+256*size)
	}
	if e.group.Size() >= throttleBytes {
		budget.Bytes = min(budget.Bytes, 1<<10+4*size)
	}
	e.arena.Budget = budget
	e.group.Budget = budget
	if work >= maxWork && r.shape.decodes() {
		r.fallBackToRaw(errGroupBudget)
	}
}
