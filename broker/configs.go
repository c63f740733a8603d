package broker

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// topicKeys are the valid keys of a topic's config.
var topicKeys = ops.TopicConfigKeys()

// forever stands for a time without limit.
const forever = 100 * 365 * 24 * time.Hour

// recordLimits holds the limits for produced records, from the topic's config or else the broker's.
type recordLimits struct {
	maxBytes        int
	maxDecompressed int64 // of one record in a compressed batch
	ahead, behind   time.Duration
	appendTime      bool // records get the time of their commit
	needsKeys       bool // the topic is marked for compaction

	inspection *recordbatch.Inspection // nil unless schema ids are validated
}

func (c *Config) recordLimits(topic map[string]string) recordLimits {
	a := recordLimits{maxBytes: c.MaxMessageBytes, maxDecompressed: math.MaxInt32, ahead: c.MaxTimestampAhead, behind: forever}
	if len(topic) == 0 {
		return a
	}
	if n, set := topicconfig.MaxMessageBytes.Lookup(topic); set {
		a.maxBytes = int(n)
	}
	if n, set := topicconfig.MaxDecompressedBytes.Lookup(topic); set {
		a.maxDecompressed = n
	}
	if ms, set := topicconfig.TimestampAfterMaxMs.Lookup(topic); set {
		a.ahead = cappedDuration(ms)
	}
	if ms, set := topicconfig.TimestampBeforeMaxMs.Lookup(topic); set {
		a.behind = cappedDuration(ms)
	}
	a.appendTime = topicconfig.TimestampType.Of(topic) == topicconfig.LogAppendTime
	return a
}

// cappedDuration converts milliseconds, of which a config may have more than a time.Duration can hold.
func cappedDuration(ms int64) time.Duration {
	return time.Duration(min(ms, forever.Milliseconds())) * time.Millisecond
}

// configResource identifies what a request on configs is about.
type configResource struct {
	kind kmsg.ConfigResourceType
	name string
}

// topicDefault is the value of a key for a topic that does not set it.
func (c *Config) topicDefault(key string) string {
	switch key {
	case topicconfig.MaxMessageBytes.Name:
		return strconv.Itoa(c.MaxMessageBytes)
	case topicconfig.TimestampAfterMaxMs.Name:
		return millis(c.MaxTimestampAhead)
	case topicconfig.TableMaxLagMs.Name:
		if c.TableMaxLag > 0 {
			return millis(c.TableMaxLag)
		}
	}
	return topicKeys[key].Default
}

// topicValue is the value of a key that holds for a topic.
func (c *Config) topicValue(config map[string]string, key string) string {
	if value, set := config[key]; set {
		return value
	}
	return c.topicDefault(key)
}

func millis(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) }

// checkConfig validates a cleaned config as the control plane will, so that validate_only gives the same result.
func (b *Broker) checkConfig(config map[string]string) itemStatus {
	for _, key := range slices.Sorted(maps.Keys(config)) {
		if _, known := topicKeys[key]; !known {
			return errorStatus(kerr.InvalidConfig, "unknown topic config: "+key+topicconfig.Suggest(key))
		}
		if !utf8.ValidString(config[key]) {
			return errorStatus(kerr.InvalidConfig, key+": the value is not UTF-8")
		}
	}
	if err := ops.CheckTopicConfig(config); err != nil {
		return errorStatus(kerr.InvalidConfig, err.Message)
	}
	return itemStatus{}
}

// checkLags validates the compaction lags that a change leaves a topic with, as the control plane will. Invalid lags that an
// earlier release accepted do not block other changes.
func (b *Broker) checkLags(topic *ops.TopicInfo, change *ops.CreateTopic) itemStatus {
	lags := map[string]string{}
	changed := false
	for _, key := range []string{topicconfig.MinCompactionLagMs.Name, topicconfig.MaxCompactionLagMs.Name} {
		value := cmp.Or(change.Config[key], topic.Config[key])
		if slices.Contains(change.Unset, key) {
			value = topic.Defaults[key]
		}
		if value != "" {
			lags[key] = value
		}
		changed = changed || value != topic.Config[key]
	}
	if err := ops.CheckCompactionLags(lags); err != nil && changed {
		return errorStatus(kerr.InvalidConfig, err.Message)
	}
	return itemStatus{}
}

// checkTable is for a change that may enable a table. The table's files have the topic's records, so that needs the permission to
// read them.
func (b *Broker) checkTable(c *call, name string, present, set map[string]string) itemStatus {
	if topicconfig.TableEnable.Of(set) && !topicconfig.TableEnable.Of(present) && !c.may(access.Read.Topic(name)) {
		return itemStatus{topicDenied, c.denialMessage()}
	}
	if err := ops.CheckTableConfig(name, set, b.plane.Settings()); err != nil {
		return errorStatus(kerr.InvalidConfig, err.Message)
	}
	return itemStatus{}
}

// existingTopic is the topic whose config or partitions a request names.
func (b *Broker) existingTopic(ctx context.Context, c *call, name string) (*ops.TopicInfo, itemStatus) {
	info, err := b.currentTopic(ctx, c, name, store.TopicID{})
	switch {
	case err != nil:
		return nil, planeErrorStatus(err)
	case info == nil:
		return nil, errorStatus(kerr.UnknownTopicOrPartition, "the topic does not exist")
	}
	return info, itemStatus{}
}
