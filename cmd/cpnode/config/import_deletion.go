package config

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/cpnode/cpnode/internal/base/properties"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
)

// limitDeletion changes the imported settings so that they delete nothing that Kafka would have kept.
func (m *importer) limitDeletion() {
	m.dropOverriddenRetention()
	m.dropRetentionThatDeletesMore()
	m.replaceUnfitValues()
	m.disableEarlierCompaction()
}

// dropOverriddenRetention keeps a key that had no effect in Kafka from deleting records here.
func (m *importer) dropOverriddenRetention() {
	var lost string
	for _, key := range []string{"log.retention.ms", "log.retention.minutes", "log.retention.hours"} {
		switch _, set := m.Settings[key]; {
		case m.from.Get(key) == "":
		case !set:
			lost = key
		case lost == "":
			return
		case m.handled[key] == "":
			m.handled[key] = lost + " overrides it"
			delete(m.Settings, key)
		}
	}
}

// retentionObstacle says why a default retention would delete more here than in Kafka; empty if it would not.
func (m *importer) retentionObstacle() string {
	policy, set := m.from.Lookup("log.cleanup.policy")
	if set && !m.isImported("log.cleanup.policy") && !slices.Contains(properties.List(policy), "delete") {
		return "log.cleanup.policy is not imported, so it would apply to topics without their own policy"
	}
	if m.from.Get("log.message.timestamp.type") != "" && !m.isImported("log.message.timestamp.type") {
		return "log.message.timestamp.type is not imported, so it would use the producers' timestamps"
	}
	return ""
}

func (m *importer) dropRetentionThatDeletesMore() {
	obstacle := m.retentionObstacle()
	for _, k := range retentionKeys {
		if _, set := m.Settings[k.Name]; set && obstacle != "" {
			delete(m.Settings, k.Name)
			m.handled[k.Name] = obstacle
			m.todo("%s is not imported: %s. Set the retention on each topic.", k.Name, obstacle)
		}
	}
}

// keepingMost has, by Kafka's key, the value that deletes least, where cpnode's default deletes more.
var keepingMost = map[string]string{
	"offsets.retention.minutes":      strconv.FormatInt(maxOffsetsRetentionMinutes, 10),
	"producer.id.expiration.ms":      "0",
	"transactional.id.expiration.ms": "0",
	"log.cleaner.enable":             "false",
	"delete.topic.enable":            "false",
	// A huge interval is a common way to suspend retention.
	"log.retention.check.interval.ms": strconv.FormatInt(year, 10),
}

// replaceUnfitValues keeps a default from taking the place of a value that is a variable, or out of range.
func (m *importer) replaceUnfitValues() {
	for _, key := range slices.Sorted(maps.Keys(keepingMost)) {
		name := importedAs(key)
		if _, set := m.Settings[name]; !set && m.from.Get(key) != "" {
			m.Settings[name] = keepingMost[key]
			m.todo("%s is set to %s instead, which deletes the fewest records.", name, keepingMost[key])
		}
	}
}

// disableEarlierCompaction is for a file whose cleaner may have spared records or tombstones for longer than the imported settings do.
func (m *importer) disableEarlierCompaction() {
	var causes []string
	for _, key := range []topicconfig.Typed[int64]{topicconfig.MinCompactionLagMs, topicconfig.DeleteRetentionMs} {
		if m.from.Get(key.BrokerKey) != "" && !m.isImported(key.BrokerKey) {
			causes = append(causes, key.BrokerKey)
		}
	}
	if m.from.Get("log.cleaner.threads") == "0" {
		causes = append(causes, "log.cleaner.threads")
	}
	if len(causes) > 0 && m.Settings["compaction.enable"] != "false" {
		m.Settings["compaction.enable"] = "false"
		m.todo("compaction.enable is false, since compaction would delete sooner without %s. Give compacted topics their own "+
			"min.compaction.lag.ms and delete.retention.ms, and then enable compaction.", strings.Join(causes, " and "))
	}
}
