package topicadmin

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cpnode/cpnode/internal/base/words"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/internal/kafka/topicname"
	"github.com/cpnode/cpnode/ops"
)

// RetentionLoss says about how many records retention deletes after a change of config. It returns 0 and no sentence if
// the change deletes no more than the present config does.
func RetentionLoss(
	ctx context.Context, plane Plane, t *ops.DescribeTopicResponse, config map[string]string,
) (records int64, sentence string, _ error) {
	before, err := beyondRetention(ctx, plane, t, nil)
	if err != nil {
		return 0, "", err
	}
	after, err := beyondRetention(ctx, plane, t, config)
	if err != nil || after <= before {
		return 0, "", err
	}
	const format = "With this change, retention permanently deletes about %s of topic %s."
	return after, fmt.Sprintf(format, words.Counted(after, "record"), t.TopicName), nil
}

// beyondRetention is about how many records a topic has that retention deletes, if config changes that of the topic.
func beyondRetention(
	ctx context.Context, plane Plane, t *ops.DescribeTopicResponse, config map[string]string,
) (records int64, err error) {
	rule := map[string]string{}
	maps.Copy(rule, t.Config)
	maps.Copy(rule, config)
	if !topicconfig.HasCleanupPolicy(rule, topicconfig.PolicyDelete) {
		return 0, nil
	}
	kept, err := firstKept(ctx, plane, t, topicconfig.RetentionMs.Of(rule))
	if err != nil {
		return 0, err
	}
	bytes := topicconfig.RetentionBytes.Of(rule)
	for i, l := range t.Logs {
		held := l.HighWatermark - l.DisklessStartOffset - l.GapOffsets
		old := min(kept[i], l.HighWatermark) - l.DisklessStartOffset
		if old >= l.GapOffsets { // the offset gaps are probably among the old offsets
			old -= l.GapOffsets
		}
		if bytes >= 0 && l.ByteSize > bytes { // as if all records had the same size
			old = max(old, int64(float64(held)*float64(l.ByteSize-bytes)/float64(l.ByteSize)))
		}
		records += max(old, 0)
	}
	return records, nil
}

// firstKept is the offset of each log from which on records are younger than retention.ms.
func firstKept(ctx context.Context, plane Plane, t *ops.DescribeTopicResponse, retentionMs int64) ([]int64, error) {
	kept := make([]int64, len(t.Logs))
	if retentionMs < 0 {
		return kept, nil
	}
	since := max(time.Now().UnixMilli()-retentionMs, 0)
	for first := 0; first < len(t.Logs); first += PageRows {
		some := t.Logs[first:min(first+PageRows, len(t.Logs))]
		r := &ops.ListOffsetsRequest{}
		for _, l := range some {
			r.Requests = append(r.Requests, ops.ListOffset{TopicID: t.TopicID, Partition: l.Partition, Timestamp: since})
		}
		answer, err := plane.ListOffsets(ctx, r)
		if err != nil {
			return nil, err
		}
		for i, a := range answer.Responses {
			kept[first+i] = a.Offset
			if a.Offset < 0 { // none is as young
				kept[first+i] = some[i].HighWatermark
			}
		}
	}
	return kept, nil
}

// CompactionLoss says what more compaction deletes with a change of config; it is empty if nothing.
func CompactionLoss(t *ops.DescribeTopicResponse, config map[string]string) string {
	if ByteSize(t) == 0 {
		return ""
	}
	if !ops.HasCleanupPolicy(t.Config, "compact") {
		if ops.HasCleanupPolicy(config, "compact") {
			return CompactionEffect(t)
		}
		return ""
	}
	var effects []string
	for _, k := range []struct{ key, deletes string }{
		{"min.compaction.lag.ms", "replaced records"},
		{"delete.retention.ms", "tombstones"},
	} {
		from := Setting(t.Config, k.key)
		if to, changes := config[k.key]; changes && KeepsLess(k.key, from, to) {
			effects = append(effects, fmt.Sprintf("With %s lowered from %s to %s, compaction permanently deletes %s of topic %s sooner.",
				k.key, from, to, k.deletes, t.TopicName))
		}
	}
	return strings.Join(effects, " ")
}

// TableLoss says which rows a topic's table drops with a change of config; it is empty if no more than before.
func TableLoss(t *ops.DescribeTopicResponse, config map[string]string) string {
	key := topicconfig.TableRetentionMs
	to, changes := config[key.Name]
	if !changes || !KeepsLess(key.Name, key.Text(t.Config), to) {
		return ""
	}
	oldest := time.UnixMilli(max(time.Now().UnixMilli()-key.Of(config), 0)).UTC().Format(time.DateOnly)
	return fmt.Sprintf("With %s=%s, the table of topic %s permanently drops its rows from before %s.", key.Name, to, t.TopicName, oldest)
}

// CompactionEffect says what a topic loses once it is compacted.
func CompactionEffect(t *ops.DescribeTopicResponse) string {
	return fmt.Sprintf(
		"Compaction permanently deletes all but the last record of each key in topic %s (%s), and records without a key are rejected.",
		t.TopicName, words.Size(ByteSize(t)))
}

// ByteSize is the size of all logs of a topic.
func ByteSize(t *ops.DescribeTopicResponse) (bytes int64) {
	for _, l := range t.Logs {
		bytes += max(l.ByteSize, 0)
	}
	return bytes
}

// KeepsLess judges the rule and not today's records: a file is applied unattended, and to several clusters.
func KeepsLess(key, from, to string) bool {
	switch key {
	case "cleanup.policy":
		return slices.ContainsFunc(strings.Split(to, ","), func(policy string) bool { return !strings.Contains(from, policy) })
	case "retention.ms", "retention.bytes", "delete.retention.ms", "min.compaction.lag.ms", topicconfig.TableRetentionMs.Name:
		return retentionLimit(to) < retentionLimit(from)
	}
	return false
}

func retentionLimit(value string) int64 {
	n, err := strconv.ParseInt(value, 10, 64)
	if err != nil || n < 0 {
		return math.MaxInt64
	}
	return n
}

// GrowthWarnings precede a request for a total of partitions. A topic that does not grow, or is empty, moves no key.
func GrowthWarnings(t *ops.DescribeTopicResponse, partitions int32) []string {
	if int(partitions) <= len(t.Logs) || ByteSize(t) == 0 {
		return nil
	}
	return MovedKeysWarnings(&t.TopicInfo)
}

// MovedKeysWarnings precede the addition of partitions.
func MovedKeysWarnings(t *ops.TopicInfo) []string {
	if !ops.HasCleanupPolicy(t.Config, "compact") {
		return nil
	}
	return []string{"topic " + t.TopicName + " is compacted, and keys move to other partitions: a later record or tombstone " +
		"does not replace the record that its key has now"}
}

// SchemasWarnings precede a deletion of a topic's records.
func SchemasWarnings(name string) []string {
	if name != topicname.Schemas {
		return nil
	}
	return []string{"topic " + name + " holds the schemas of the registry, and records cannot be decoded without their schemas; " +
		"topics with schema validation accept no records without them either; " +
		"`cpnode schema delete` deletes a subject"}
}
