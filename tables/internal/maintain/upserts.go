package maintain

import (
	"cmp"
	"context"
	"slices"
)

// An upsert table is compacted once one in maxWaste of its bytes belongs to deleted rows, and each such merge frees at least that share
// of what it reads. A limit for each file instead would make all files of one age due at once, and would copy more rows.
const maxWaste = 8

// takeAll is take for an upsert table, whose files all count as those of day 0, and never settle.
func (p *pass) takeAll(ctx context.Context) (files int, _ error) {
	entries, err := p.Folder.ReadFiles(ctx, p.Table)
	for _, e := range entries {
		p.add(&file{Entry: e})
	}
	p.kept = nil
	return len(entries), err
}

// compact makes one merge in an upsert table: to drop deleted rows, or else of small files.
func (p *pass) compact(ctx context.Context) (Result, error) {
	p.FileBytes /= 2 // most commits are followed by a merge, whose file is built in memory
	if _, err := p.takeAll(ctx); err != nil {
		return Result{}, err
	}
	if inputs := p.pickKeyed(p.byDay[0]); len(inputs) > 0 {
		p.more = true
		if err := p.mergeEach(ctx, []*merge{{inputs: inputs}}); err != nil {
			return Result{}, err
		}
	}
	return p.result(), nil
}

func (p *pass) pickKeyed(files []*file) []*file {
	usable := slices.DeleteFunc(slices.Clone(files), func(f *file) bool { return !p.mayMerge(f) })
	if inputs := p.pickWasteful(usable); len(inputs) > 0 {
		return inputs
	}
	return pick(slices.DeleteFunc(usable, func(f *file) bool { return !p.isSmall(f) }), false, p.FileBytes, maxMergedFiles)
}

// pickWasteful returns the wasteful file that frees the most, and small ones to fill the room. It returns none while the table has
// little waste, or if the merge would free too little to be worth a snapshot.
func (p *pass) pickWasteful(files []*file) []*file {
	var table, merged usage
	var first *file
	for _, f := range files {
		u := usageOf(f)
		table = table.plus(u)
		if u.isWasteful() && u.dead > merged.dead {
			first = f
			merged = u
		}
	}
	if first == nil || !table.isWasteful() {
		return nil
	}
	picked := []*file{first}
	bySize := func(a, b *file) int { return cmp.Compare(usageOf(a).live, usageOf(b).live) }
	for _, f := range slices.SortedFunc(slices.Values(files), bySize) {
		with := merged.plus(usageOf(f))
		if f != first && with.live <= p.FileBytes && with.isWasteful() && len(picked) < maxMergedFiles {
			picked = append(picked, f)
			merged = with
		}
	}
	if merged.dead < p.FileBytes/128 {
		return nil
	}
	return picked
}

// usage estimates the bytes of the rows that files still have, and of those that are deleted.
type usage struct{ live, dead int64 }

func usageOf(f *file) usage {
	live := int64(float64(f.File.Bytes) * float64(f.LiveRows()) / float64(f.File.Rows))
	return usage{live, f.File.Bytes - live}
}

func (u usage) plus(other usage) usage { return usage{u.live + other.live, u.dead + other.dead} }

func (u usage) isWasteful() bool { return u.dead*maxWaste >= u.live+u.dead }
