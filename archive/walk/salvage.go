package walk

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"
)

const (
	// A failing range is split into salvageParts parts, which are read concurrently.
	salvageParts, concurrentSalvageReads = 8, 32
	// A failing range between two other failing ranges is split only while larger than probeBytes, and while fewer than maxFailingRanges
	// ranges have failed.
	maxFailingRanges = 64
	// maxSalvageReads is many times the number of reads needed to isolate a few corrupt blocks in an object of 1 GiB.
	maxSalvageReads = 4096
)

// ReadSalvageable is like Read, but recovers every readable byte of a corrupt object. Stores fail only the ranged reads that touch a
// corrupt block. So if the object is unreadable but not inaccessible, the buffer is filled to the object's full size, with zeros in
// place of the unreadable ranges. The caller can use the checksums of the record batches to find the intact batches.
func (p Place) ReadSalvageable(ctx context.Context, tables Tables, n Need, into *bytes.Buffer) (Problem, error) {
	problem, err := p.Read(ctx, tables, n, into)
	if err != nil || problem.Kind != Unreadable || problem.IsInaccessible() {
		return problem, err
	}
	objects, key := p.Locate(n)
	// A witness is needed to tell a corrupt range from an outage.
	c, isComparable := newComparison(ctx, objects, key, problem.Cause, p.AcceptsAnyWitness)
	if !isComparable {
		return Problem{}, fmt.Errorf("read the rest of %s: %w", n.Key, errInconclusive)
	}
	// rest is the part of the object that the failed download did not deliver.
	rest := span{int64(into.Len()), min(c.suspect.Size, max(n.Size, maxUnsizedBytes))}
	into.Write(make([]byte, max(rest.size(), 0)))
	isWhole, err := c.salvage(ctx, rest, into.Bytes())
	if err != nil {
		return Problem{}, fmt.Errorf("read the rest of %s: %w", n.Key, err)
	}
	if isWhole {
		return tables.Check(n, into.Bytes()), nil
	}
	return problem, nil
}

// salvage reads the range rest of the suspect object into the same range of content. Failing ranges are split repeatedly, until the first
// and last byte of each unreadable gap are known. isWhole is true if no gap remains.
//
// Invariant: a range is abandoned only if the witness was read successfully after the range failed. Otherwise an outage would look like
// a large gap, and the caller would discard readable records.
func (c *comparison) salvage(ctx context.Context, rest span, content []byte) (isWhole bool, _ error) {
	var gaps []span
	if rest.size() > 0 {
		gaps = []span{rest}
	}
	for reads := 0; ; {
		var kept, parts []span
		for i, gap := range gaps {
			// A failing range at the edge of a gap is split down to one byte. A range between two other failing ranges is split only while
			// large enough to hide readable data.
			isInner := i > 0 && gaps[i-1].to == gap.from && i+1 < len(gaps) && gaps[i+1].from == gap.to
			mayHideData := gap.size() > probeBytes && len(gaps) < maxFailingRanges
			if gap.size() > 1 && (!isInner || mayHideData) {
				parts = append(parts, gap.split(salvageParts)...)
			} else {
				kept = append(kept, gap)
			}
		}
		if len(parts) == 0 {
			return len(gaps) == 0, c.confirmGaps(ctx, gaps)
		}
		if reads += len(parts); reads > maxSalvageReads {
			return false, fmt.Errorf("%d ranged reads have not isolated the corrupt blocks", maxSalvageReads)
		}
		failed, err := c.readParts(ctx, parts, content)
		if err != nil {
			return false, err
		}
		gaps = append(kept, failed...)
		slices.SortFunc(gaps, func(a, b span) int { return int(a.from - b.from) })
	}
}

// readParts reads ranges of the suspect into content concurrently. The unreadable ranges are returned, and zeroed in content. An error is
// returned if the witness cannot be read afterwards, which indicates an outage.
func (c *comparison) readParts(ctx context.Context, parts []span, content []byte) (failed []span, _ error) {
	hasFailed := make([]bool, len(parts))
	reads, running := errgroup.WithContext(ctx)
	reads.SetLimit(concurrentSalvageReads)
	for i, part := range parts {
		reads.Go(func() error {
			err := readRange(running, c.objects, c.suspect.Key, part.from, content[part.from:part.to], quickLimit)
			if !isCorruption(err) {
				return err
			}
			hasFailed[i] = true
			clear(content[part.from:part.to])
			return nil
		})
	}
	if err := reads.Wait(); err != nil {
		return nil, err
	}
	for i, part := range parts {
		if hasFailed[i] {
			failed = append(failed, part)
		}
	}
	return failed, c.readWitness(ctx, 1)
}

// confirmGaps verifies that the first and the last byte of each unreadable gap keep failing while the witness can be read, because the
// earlier reads of these bytes may have failed by chance. Adjacent elements of gaps form one gap.
func (c *comparison) confirmGaps(ctx context.Context, gaps []span) error {
	edges, ctx := errgroup.WithContext(ctx)
	edges.SetLimit(concurrentSalvageReads / rounds)
	for i, gap := range gaps {
		isFirst := i == 0 || gaps[i-1].to != gap.from
		isLast := i+1 == len(gaps) || gaps[i+1].from != gap.to
		if isFirst || isLast {
			edges.Go(func() error { return c.alternate(ctx, gap) })
		}
	}
	return edges.Wait()
}
