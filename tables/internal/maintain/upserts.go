package maintain

import (
	"cmp"
	"context"
	"slices"

	"github.com/cpnode/cpnode/tables/internal/iceberg"
)

// A file of an upsert table is rewritten once one in maxWaste of its rows is deleted. So a scan reads at most a quarter more than the
// table has, and a changed row causes four others to be rewritten.
const maxWaste = 5

// takeAll is take for an upsert table, whose files all count as those of day 0, and never settle.
func (p *pass) takeAll(ctx context.Context) (files int, _ error) {
	entries, err := p.Folder.ReadFiles(ctx, p.Table)
	for _, e := range entries {
		p.add(&file{Entry: e})
	}
	p.kept = nil
	return len(entries), err
}

// compact makes one merge in an upsert table: of the files with many deleted rows, or else of small ones.
func (p *pass) compact(ctx context.Context) (Result, error) {
	if _, err := p.takeAll(ctx); err != nil {
		return Result{}, err
	}
	usable := slices.DeleteFunc(slices.Clone(p.byDay[0]), func(f *file) bool { return !p.mayMerge(f) })
	inputs := p.pickWasteful(usable)
	if len(inputs) == 0 {
		inputs = pick(slices.DeleteFunc(usable, func(f *file) bool { return !p.isSmall(f) }), false, p.FileBytes, maxMergedFiles)
	}
	if len(inputs) > 0 {
		p.more = true
		if err := p.mergeEach(ctx, []*merge{{inputs: inputs}}); err != nil {
			return Result{}, err
		}
	}
	return p.result(), nil
}

// pickWasteful returns as many as fill a file, or none if that would free too little to be worth a snapshot.
func (p *pass) pickWasteful(files []*file) (picked []*file) {
	var freed int64
	bytesLeft := p.FileBytes
	for _, f := range slices.SortedFunc(slices.Values(files), func(a, b *file) int { return cmp.Compare(liveShare(a), liveShare(b)) }) {
		liveBytes := int64(liveShare(f) * float64(f.File.Bytes))
		fits := len(picked) == 0 || liveBytes <= bytesLeft
		if fits && isWasteful(&f.Entry) && len(picked) < maxMergedFiles {
			picked = append(picked, f)
			bytesLeft -= liveBytes
			freed += f.File.Bytes - liveBytes
		}
	}
	if freed < p.FileBytes/128 {
		return nil
	}
	return picked
}

func liveShare(f *file) float64 { return float64(f.LiveRows()) / float64(f.File.Rows) }

func isWasteful(e *iceberg.Entry) bool { return (e.File.Rows-e.LiveRows())*maxWaste >= e.File.Rows }
