// Package configeffect tells which of Kafka's topic configs have an effect on a diskless topic.
package configeffect

// Keys are those that cpnode's brokers or workers go by. Kafka's others are only stored.
var Keys = []string{
	"cleanup.policy", "retention.ms", "retention.bytes", "diskless.latency", "max.message.bytes", "max.decompressed.message.bytes",
	"message.timestamp.type", "message.timestamp.after.max.ms", "message.timestamp.before.max.ms",
	"delete.retention.ms", "min.cleanable.dirty.ratio", "min.compaction.lag.ms", "max.compaction.lag.ms", "segment.ms", "segment.bytes",
	"compression.type", "compression.gzip.level", "compression.lz4.level", "compression.zstd.level",
}
