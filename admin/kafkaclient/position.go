package kafkaclient

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/twmb/franz-go/pkg/kadm"
)

// Position is a place in any partition. The zero value is the start.
type Position struct {
	kind positionKind
	n    int64
}

type positionKind int

const (
	atOffset  positionKind = iota
	beforeEnd              // n records
	atTime                 // n is Unix ms
)

var timeLayouts = []string{time.RFC3339, "2006-01-02T15:04Z07:00", "2006-01-02T15:04:05", "2006-01-02T15:04", time.DateOnly}

// minUnixMilli is in 1973. A smaller number is most likely in seconds.
const minUnixMilli = 100_000_000_000

// ParsePosition reads start, end, an offset, -N for N records before the end, a time ago such as -1h or -7d, a
// timestamp (UTC unless it has a zone), or @ and a Unix time in seconds or milliseconds.
func ParsePosition(text string, now time.Time) (Position, error) {
	switch strings.ToLower(text) {
	case "start", "earliest", "oldest", "beginning":
		return Position{}, nil
	case "end", "latest", "newest":
		return Position{beforeEnd, 0}, nil
	}
	if n, err := strconv.ParseInt(text, 10, 64); err == nil && text[0] != '+' && n != math.MinInt64 {
		if text[0] == '-' {
			return Position{beforeEnd, -n}, nil
		}
		return Position{atOffset, n}, nil
	}
	if t, ok := parseTime(text, now); ok {
		return Position{atTime, max(t.UnixMilli(), 0)}, nil
	}
	return Position{}, fmt.Errorf("%q is not start, end, an offset, -N (records before the end), a time ago such as -1h, "+
		"or a timestamp such as 2026-01-31T08:00:00Z", text)
}

func parseTime(text string, now time.Time) (time.Time, bool) {
	if ago, ok := strings.CutPrefix(text, "-"); ok {
		if d, err := time.ParseDuration(ago); err == nil {
			return now.Add(-d), d >= 0
		}
		d, err := model.ParseDuration(ago) // which knows days and weeks
		return now.Add(-time.Duration(d)), err == nil
	}
	if unix, ok := strings.CutPrefix(text, "@"); ok {
		n, err := strconv.ParseInt(unix, 10, 64)
		if n < minUnixMilli {
			return time.Unix(n, 0), err == nil && n >= 0
		}
		return time.UnixMilli(n), err == nil
	}
	for _, layout := range timeLayouts {
		if t, err := time.Parse(layout, strings.Replace(text, " ", "T", 1)); err == nil {
			return t, true
		}
	}
	return time.Time{}, false
}

// Precedes reports whether a position is certainly before another one. Positions of different kinds are not comparable.
func (at Position) Precedes(other Position) bool {
	if at.kind == beforeEnd {
		return other.kind == beforeEnd && at.n > other.n
	}
	return at.kind == other.kind && at.n < other.n
}

// overshoot says why a position stands for the end of a partition although it does not name that; empty if it does not.
func (at Position) overshoot(topic string, spans map[int32]span, now time.Time) string {
	if at.kind == atTime && at.n > now.UnixMilli() {
		return fmt.Sprintf("%s is in the future, so it skips all earlier records of topic %s",
			time.UnixMilli(at.n).UTC().Format(time.RFC3339), topic)
	}
	for _, p := range slices.Sorted(maps.Keys(spans)) {
		if at.kind == atOffset && at.n > spans[p].end {
			return fmt.Sprintf("offset %d is beyond the end of %s-%d, so %d is used; a time is written as 2026-01-31 or @UNIX_TIME",
				at.n, topic, p, spans[p].end)
		}
	}
	return ""
}

// span is the offsets of a partition: its first, and the one after its last.
type span struct{ start, end int64 }

func (s span) clamp(offset int64) int64 { return min(max(offset, s.start), s.end) }

// spans are those of all partitions of topics. With committed they end before the first open transaction.
func (c *Client) spans(ctx context.Context, committed bool, topics ...string) (map[string]map[int32]span, error) {
	all := map[string]map[int32]span{}
	if len(topics) == 0 { // which would list all topics
		return all, nil
	}
	listEnds := c.admin.ListEndOffsets
	if committed {
		listEnds = c.admin.ListCommittedOffsets
	}
	starts, err := listOffsets(ctx, c.avoidingUnresponsiveLeaders(c.admin.ListStartOffsets), topics...)
	if err != nil {
		return nil, err
	}
	ends, err := listOffsets(ctx, c.avoidingUnresponsiveLeaders(listEnds), topics...)
	for topic, partitions := range ends {
		all[topic] = map[int32]span{}
		for p, end := range partitions {
			all[topic][p] = span{starts[topic][p].Offset, end.Offset}
		}
	}
	return all, err
}

// listOffsets fails if any partition does.
func listOffsets(ctx context.Context, list offsetLister, topics ...string) (kadm.ListedOffsets, error) {
	listed, err := acrossFailover(ctx, func() (kadm.ListedOffsets, error) {
		listed, err := list(ctx, topics...)
		return listed, cmp.Or(err, listed.Error())
	})
	if err != nil {
		return nil, fmt.Errorf("listing offsets: %w", err)
	}
	return listed, nil
}

// only returns the spans of some partitions; of all if none is named.
func only(spans map[int32]span, partitions []int32) map[int32]span {
	spans = maps.Clone(spans)
	maps.DeleteFunc(spans, func(p int32, _ span) bool { return len(partitions) > 0 && !slices.Contains(partitions, p) })
	return spans
}

// resolve is the offset of a position in each partition of a topic, within its span. With committed, aborted records
// do not count.
func (c *Client) resolve(
	ctx context.Context, topic string, spans map[int32]span, at Position, committed bool,
) (offsets map[int32]int64, err error) {
	if at.kind == beforeEnd && at.n > 0 {
		return acrossFailover(ctx, func() (map[int32]int64, error) { return c.tails(ctx, topic, spans, at.n, committed) })
	}
	var byTime kadm.ListedOffsets
	if at.kind == atTime {
		after := func(ctx context.Context, topics ...string) (kadm.ListedOffsets, error) {
			return c.admin.ListOffsetsAfterMilli(ctx, at.n, topics...)
		}
		if byTime, err = listOffsets(ctx, after, topic); err != nil {
			return nil, err
		}
	}
	offsets = map[int32]int64{}
	for p, s := range spans {
		switch at.kind {
		case atOffset:
			offsets[p] = s.clamp(at.n)
		case beforeEnd:
			offsets[p] = s.end
		case atTime:
			offsets[p] = s.clamp(byTime[topic][p].Offset)
		}
	}
	return offsets, nil
}
