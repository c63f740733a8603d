package mirror

import (
	"cmp"
	"maps"
	"os"
	"slices"
	"sync/atomic"

	"github.com/cpnode/cpnode/archive/walk"
)

const (
	// maxReadBytes limits the range of rows that one GET reads. Rows that are at most maxGapBytes apart share a GET.
	maxReadBytes, maxGapBytes = 8 << 20, 1 << 20
	// groupBytes limits the scratch space for the objects rebuilt together, and is enough for the output of several merge jobs.
	groupBytes = spoolBytes / 2
)

// output is a merged object being rebuilt.
type output struct {
	walk.Need
	// pieces cover the first rebuiltBytes of the object without a gap. The remainder is downloaded.
	pieces       []piece
	rebuiltBytes int64

	file *os.File
	// failure is the first reason why the object cannot be rebuilt.
	failure atomic.Pointer[error]
}

func (o *output) fail(reason error) { o.failure.CompareAndSwap(nil, &reason) }
func (o *output) hasFailed() bool   { return o.failure.Load() != nil }

// planOutput decides how much of a merged object can be rebuilt. Pieces are selected from the start of the object, and the selection stops
// at a gap, or at a piece that the known block checksums cannot verify. The rest of the object will be downloaded. planOutput adds the
// checksums of the selected inputs to the group.
func (g *group) planOutput(n walk.Need, pieces []piece, known *checksums) *output {
	o := &output{Need: n}
	for i := range pieces {
		p := &pieces[i]
		if p.position != o.rebuiltBytes || p.size > n.Size-p.position {
			break
		}
		if p.input != nil {
			sums, isKnown := known.find(p.input.ObjectKey)
			if isVerifiable := isKnown && p.from >= 0 && p.from <= sums.size-p.size; !isVerifiable {
				break
			}
			g.sums[p.input.ObjectKey] = sums
		}
		o.pieces = pieces[:i+1]
		o.rebuiltBytes += p.size
	}
	return o
}

// group is a set of merged objects rebuilt together. A merge job spreads each input over all outputs, so rebuilding the outputs together
// reads each input once instead of once per output.
type group struct {
	outputs map[string]*output   // by key
	sums    map[string]blockSums // by the key of an input
	bytes   int64
}

func newGroup() *group { return &group{outputs: map[string]*output{}, sums: map[string]blockSums{}} }

// accepts reports whether an object fits into the group, and has no input that the group has yet to rebuild. Inputs are read from the copy,
// so an object with such an input must wait for the next group.
func (g *group) accepts(n walk.Need, pieces []piece) bool {
	isInGroup := func(p piece) bool { return p.input != nil && g.outputs[p.input.ObjectKey] != nil }
	return g.bytes+n.Size <= groupBytes && !slices.ContainsFunc(pieces, isInGroup)
}

func (g *group) add(o *output) {
	g.outputs[o.Key] = o
	g.bytes += o.Size
}

// sortedOutputs returns the outputs in the order of their commits.
func (g *group) sortedOutputs() []*output {
	return slices.SortedFunc(maps.Values(g.outputs), func(a, b *output) int { return cmp.Compare(a.FileID, b.FileID) })
}

// placement is a piece with the object to which the piece belongs.
type placement struct {
	*piece
	output *output
}

// inputRead is one GET from the copy. The range spans the placements, and is not yet widened to whole blocks.
type inputRead struct {
	key        string
	from, to   int64
	placements []placement
}

// planReads returns the ranged GETs that fetch the pieces of the group's outputs from their inputs, and the total size of the fetched
// pieces. A group is a set of outputs rebuilt together, so that nearby pieces of the same input share a GET even if they belong to
// different outputs. Inline pieces need no GET, and are not counted.
func (g *group) planReads() (reads []inputRead, bytes int64) {
	var placements []placement
	for _, o := range g.outputs {
		for i := range o.pieces {
			if p := &o.pieces[i]; p.input != nil {
				placements = append(placements, placement{p, o})
				bytes += p.size
			}
		}
	}
	slices.SortFunc(placements, func(a, b placement) int {
		return cmp.Or(cmp.Compare(a.input.ID, b.input.ID), cmp.Compare(a.from, b.from))
	})
	for _, p := range placements {
		if len(reads) == 0 || !reads[len(reads)-1].accepts(p) {
			reads = append(reads, inputRead{key: p.input.ObjectKey, from: p.from})
		}
		last := &reads[len(reads)-1]
		last.to = p.from + p.size
		last.placements = append(last.placements, p)
	}
	return reads, bytes
}

// accepts reports whether a row is near enough to be added to this GET. A row overlapping the previous row is rejected, because copyRows
// modifies each row in the shared read buffer.
func (r *inputRead) accepts(p placement) bool {
	gap := p.from - r.to
	isNear := p.input.ObjectKey == r.key && gap >= 0 && gap <= maxGapBytes
	return isNear && p.from+p.size-r.from <= maxReadBytes
}
