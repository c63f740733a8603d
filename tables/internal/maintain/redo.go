package maintain

import (
	"context"
	"maps"
	"slices"

	"github.com/cpnode/cpnode/tables/internal/iceberg"
)

// Replacer stores a new file for each of some entries. areLast means that no others remain to be replaced.
type Replacer func(ctx context.Context, entries []iceberg.Entry, areLast bool) ([]iceberg.Entry, error)

// Redo runs a pass that replaces some of the files from before Rules.RedoBelow. It has More unless they were the last.
func Redo(ctx context.Context, job *Job, replace Replacer) (Result, error) {
	p := newPass(job)
	p.FirstDay = 0
	p.Damaged = nil // no file may be left behind
	isOld := func(m iceberg.Manifest) bool { return m.MinSequenceNumber < p.RedoBelow }
	if _, err := p.take(ctx, func(m *iceberg.Manifest) bool { return isOld(*m) }); err != nil {
		return Result{}, err
	}
	picked := p.pickOld()
	p.more = p.more || slices.ContainsFunc(p.kept, isOld)
	entries := make([]iceberg.Entry, len(picked))
	for i, f := range picked {
		entries[i] = f.Entry
	}
	replacements, err := replace(ctx, entries, !p.more)
	if err != nil {
		return Result{}, err
	}
	for i, f := range picked {
		p.remove(f)
		f.Entry = replacements[i]
		p.count(f, 1)
	}
	p.changed = true
	return p.result(), nil
}

// pickOld returns at least one file if there is any. It takes fewer bytes than a merge, because rows cost more than columns.
func (p *pass) pickOld() (picked []*file) {
	bytesLeft := p.FileBytes / 2
	for _, day := range slices.Sorted(maps.Keys(p.byDay)) {
		for _, f := range p.byDay[day] {
			isFull := f.File.Bytes > bytesLeft || len(picked) == maxMergedFiles
			switch {
			case !p.awaitsRedo(f):
			case isFull && len(picked) > 0:
				p.more = true
			default:
				picked = append(picked, f)
				bytesLeft -= f.File.Bytes
			}
		}
	}
	return picked
}
