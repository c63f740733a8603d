package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// lostRecords are consecutive ones that an object held which is gone.
type lostRecords struct {
	TopicID     store.TopicID `json:"topic_id"`
	TopicName   string        `json:"topic_name"`
	Partition   int32         `json:"partition"`
	FirstOffset int64         `json:"first_offset"`
	LastOffset  int64         `json:"last_offset"`
}

// findLost looks through all topics for what objects held.
func findLost(ctx context.Context, client *api.Client, gone map[string]bool) (lost []lostRecords, err error) {
	err = eachBatch(ctx, client, func(b *ops.FoundBatch) {
		switch end := len(lost) - 1; {
		case !gone[b.ObjectKey]:
		case end >= 0 && lost[end].TopicID == b.TopicID && lost[end].Partition == b.Partition && lost[end].LastOffset+1 == b.BaseOffset:
			lost[end].LastOffset = b.LastOffset
		default:
			lost = append(lost, lostRecords{b.TopicID, b.TopicName, b.Partition, b.BaseOffset, b.LastOffset})
		}
	})
	return lost, err
}

// printLost says which records are lost, and how readers come past them.
func printLost(p *printer, lost []lostRecords) {
	if len(lost) == 0 {
		return
	}
	p.linef("\nThe missing objects held these records, at which readers stop:")
	past := map[string]map[int32]int64{}
	for _, l := range lost {
		p.row(l.TopicName, l.Partition, fmt.Sprintf("%d to %d", l.FirstOffset, l.LastOffset))
		if past[l.TopicName] == nil {
			past[l.TopicName] = map[int32]int64{}
		}
		past[l.TopicName][l.Partition] = l.LastOffset + 1
	}
	p.table("TOPIC", "PARTITION", "OFFSETS")
	p.line("Put the objects back, or let readers begin behind them. That deletes what lies before, too:")
	for _, topic := range slices.Sorted(maps.Keys(past)) {
		var before []string
		for _, partition := range slices.Sorted(maps.Keys(past[topic])) {
			before = append(before, fmt.Sprintf("%d=%d", partition, past[topic][partition]))
		}
		p.linef("  %s topic delete-records %s --before %s", program, topic, strings.Join(before, ","))
	}
}
