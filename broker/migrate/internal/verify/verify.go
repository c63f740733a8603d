// Package verify compares a copy with its source: offsets, keys, values, headers, timestamps and the outcomes of transactions.
//
// Each side compacts on its own, and removes tombstones too. So in a compacted topic, any record may be missing on one side.
package verify

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/internal/migration/source"
	"github.com/cpnode/cpnode/broker/internal/read"
	"github.com/cpnode/cpnode/broker/migrate/internal/records"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
)

// Config names both sides, and bounds a step.
type Config struct {
	Plane   *api.Embedded
	Objects objectstore.Store
	Source  *source.Source
	// StepTime is for how long one call begins new reads. With 0, it compares a single offset.
	StepTime time.Duration
}

// Result is that of one step. Markers are compared, but not counted.
type Result struct {
	Equal      int64  // records that are the same on both sides
	Explained  int64  // records that compaction has removed on one side
	Difference string // the first; it quotes no record, since the caller may not be allowed to read the topic
	NextOffset int64  // where the next step begins; -1 at the end, and after a difference
}

// Partition compares a log for config.StepTime, from an offset up to its seal or, before the seal, its high watermark.
func Partition(ctx context.Context, config Config, t *ops.TopicInfo, l *ops.LogInfo, from int64) (Result, error) {
	return newComparison(config, t, l).run(ctx, max(from, l.LogStartOffset), time.Now().Add(config.StepTime))
}

type comparison struct {
	Result
	here, source *records.Cursor
	end          int64
	compacted    bool
	forced       bool // the switch has aborted the open transactions, with markers of its own
}

func newComparison(config Config, t *ops.TopicInfo, l *ops.LogInfo) *comparison {
	end := l.HighWatermark
	if l.Copy.Seal >= 0 {
		end = l.Copy.Seal
	}
	log := ops.LogRef{TopicID: t.TopicID, Partition: l.Partition}
	return &comparison{
		here:      records.NewCursor(records.Local{Plane: config.Plane, Objects: read.NewDirect(config.Objects), Log: log}, end),
		source:    records.NewCursor(records.NewRemote(config.Source, t, l.Partition), end),
		end:       end,
		compacted: ops.HasCleanupPolicy(t.Config, "compact"),
		forced:    t.Migration.Abandoned,
	}
}

func (c *comparison) run(ctx context.Context, offset int64, deadline time.Time) (_ Result, err error) {
	for {
		offset, err = c.advance(ctx, offset)
		switch {
		case err != nil:
			return Result{}, err
		case offset >= c.end || c.Difference != "":
			c.NextOffset = -1
			return c.Result, nil
		case time.Until(deadline) <= 0:
			c.NextOffset = offset
			return c.Result, nil
		}
	}
}

// advance compares the next offset that either side has, and returns where to continue.
func (c *comparison) advance(ctx context.Context, from int64) (next int64, err error) {
	here, err := c.here.Seek(ctx, from)
	if err != nil {
		return 0, err
	}
	there, err := c.source.Seek(ctx, from)
	if err != nil {
		return 0, err
	}
	startHere, _ := c.here.Bounds()
	startThere, _ := c.source.Bounds()
	if start := max(startHere, startThere); from < start {
		return start, nil
	}
	offset := min(c.offsetOf(here), c.offsetOf(there))
	if difference := c.compare(at(here, offset), at(there, offset)); difference != "" {
		c.Difference = fmt.Sprintf("offset %d: %s", offset, difference)
	}
	return offset + 1, nil
}

func (c *comparison) offsetOf(r *records.Record) int64 {
	if r == nil {
		return c.end
	}
	return r.Offset
}

var gap = &records.Record{Kind: records.Gap}

func at(r *records.Record, offset int64) *records.Record {
	if r == nil || r.Offset != offset {
		return gap
	}
	return r
}

// compare counts an offset, or returns how it differs.
func (c *comparison) compare(here, there *records.Record) string {
	_, sourceEnd := c.source.Bounds()
	switch {
	case here.Kind == records.Gap && there.Kind == records.Gap, c.forced && here.Kind == records.Marker:
	case there.Kind == records.Gap && here.Offset >= sourceEnd:
		return fmt.Sprintf("the source ends at offset %d", sourceEnd)
	case c.compacted && (here.Kind == records.Gap || there.Kind == records.Gap):
		if isData(here.Kind) || isData(there.Kind) {
			c.Explained++
		}
	case !c.agree(here.Kind, there.Kind):
		return fmt.Sprintf("the copy has %s, and the source has %s", here.Kind, there.Kind)
	case !bytes.Equal(here.Key(), there.Key()):
		return "the keys differ"
	case !bytes.Equal(here.Fields(), there.Fields()):
		return "the values or headers differ"
	case here.Timestamp != there.Timestamp:
		return fmt.Sprintf("the copy has the timestamp %d, and the source has %d", here.Timestamp, there.Timestamp)
	case here.Batch.HasAppendTime() != there.Batch.HasAppendTime():
		return "the timestamp types differ"
	case isData(here.Kind):
		c.Equal++
	}
	return ""
}

func (c *comparison) agree(here, there records.Kind) bool {
	anyOutcome := here == records.Unstable || there == records.Unstable || (c.forced && here == records.Aborted)
	return here == there || (anyOutcome && isData(here) && isData(there))
}

func isData(k records.Kind) bool { return k != records.Gap && k != records.Marker }
