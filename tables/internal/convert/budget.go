package convert

import (
	"errors"

	"github.com/cpnode/cpnode/internal/datum"
)

// A row group has up to 75,000 records, and each may grow to datum.MaxBudget. So the group has limits of its own, which ordinary
// records do not reach. Its work is counted in values and cells, and in bytes at a lower rate.
const (
	bytesPerStep = 16
	// From frugalWork on, a record's budget follows its size. That stops those that grow, and spares their neighbours.
	frugalWork = 64 << 20
	// From maxWork on, no record is decoded.
	maxWork = 1 << 30
	// From a row group of frugalBytes on, which is five times its records, a record may hardly grow.
	frugalBytes = 64 << 20
)

var errGroupBudget = errors.New("the records before it have grown too large when they were decoded")

func (e *encoder) work() int64 {
	spent := e.arena.Spent
	added := e.group.Added()
	return int64(spent.Steps) + int64(added.Steps) + (int64(spent.Bytes)+int64(added.Bytes))/bytesPerStep
}

// allow sets the budget of a row's key, of its value, and of its cells.
func (e *encoder) allow(r *row) {
	size := len(r.key) + len(r.value) + len(r.headers)
	budget := datum.MaxBudget
	work := e.work()
	if work >= frugalWork { // the widest type has about 4,000 fields
		budget.Steps = min(budget.Steps, 16<<10+32*size)
		budget.Bytes = min(budget.Bytes, 128<<10+256*size)
	}
	if e.group.Size() >= frugalBytes {
		budget.Bytes = min(budget.Bytes, 1<<10+4*size)
	}
	e.arena.Budget = budget
	e.group.Budget = budget
	if work >= maxWork && r.shape.decodes() {
		r.giveUp(errGroupBudget)
	}
}
