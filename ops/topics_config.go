package ops

import (
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// Config keys that rules go by.
const (
	keyDisklessEnable      = "diskless.enable"
	keyRemoteStorageEnable = "remote.storage.enable"
	keyUncleanElection     = "unclean.leader.election.enable"
)

// ConfigKind is what the value of a config key is.
type ConfigKind string

// The kinds, as Kafka names them.
const (
	BoolConfig   ConfigKind = "boolean"
	TextConfig   ConfigKind = "string"
	IntConfig    ConfigKind = "int"
	LongConfig   ConfigKind = "long"
	DoubleConfig ConfigKind = "double"
	ListConfig   ConfigKind = "list"
)

// TopicConfigKey is a key that the config of a topic may have.
type TopicConfigKey struct {
	Kind ConfigKind
	// Default holds where the key is not set.
	Default string
	valid   func(string) bool
	rule    string
	// Fixed says that the value does not change once a topic exists.
	Fixed bool
}

// TopicConfigKeys are all keys. The control plane goes by those of retention, of the switch and
// of elections, a Kafka broker by some more; others are Kafka's, mean nothing to records in
// object storage, and are kept so that tools find what they have set.
func TopicConfigKeys() map[string]TopicConfigKey {
	all := maps.Clone(configKeys)
	for _, name := range fixedConfig {
		key := all[name]
		key.Fixed = true
		all[name] = key
	}
	return all
}

// CleanTopicConfig is a config as it is kept, of what people and Kafka's tools write: " 86400000", "TRUE",
// "compact, delete".
func CleanTopicConfig(written map[string]string) map[string]string {
	clean := maps.Clone(written)
	for name, value := range clean {
		value = strings.TrimSpace(value)
		switch configKeys[name].Kind {
		case BoolConfig:
			value = strings.ToLower(value)
		case IntConfig, LongConfig:
			if n, err := strconv.ParseInt(value, 10, 64); err == nil {
				value = strconv.FormatInt(n, 10)
			}
		case ListConfig:
			items := strings.Split(value, ",")
			for i := range items {
				items[i] = strings.TrimSpace(items[i])
			}
			value = strings.Join(items, ",")
		}
		clean[name] = value
	}
	return clean
}

const longest = "9223372036854775807"

var configKeys = map[string]TopicConfigKey{
	"cleanup.policy":       {ListConfig, "delete", isCleanupPolicy, "must be delete, compact or both, separated by a comma, or empty", false},
	"retention.ms":         {LongConfig, "-1", isRetention, "must be an integer >= -1", false},
	"retention.bytes":      {LongConfig, "-1", isRetention, "must be an integer >= -1", false},
	keyDisklessEnable:      truth("false"),
	keyRemoteStorageEnable: truth("false"),
	keyUncleanElection:     truth("false"),
	keyLatency:             oneOf("inline", "inline", latencyBucket, latencyLow),

	"compression.gzip.level":                  whole(IntConfig, "-1", -1, 9),
	"compression.lz4.level":                   whole(IntConfig, "9", 1, 17),
	"compression.type":                        oneOf("producer", "producer", "uncompressed", "none", "gzip", "snappy", "lz4", "zstd"),
	"compression.zstd.level":                  whole(IntConfig, "3", -131072, 22),
	"delete.retention.ms":                     whole(LongConfig, "86400000", 0, 0),
	"errors.deadletterqueue.group.enable":     truth("false"),
	"file.delete.delay.ms":                    whole(LongConfig, "60000", 0, 0),
	"flush.messages":                          whole(LongConfig, longest, 1, 0),
	"flush.ms":                                whole(LongConfig, longest, 0, 0),
	"follower.replication.throttled.replicas": {ListConfig, "", isText, "", false},
	"index.interval.bytes":                    whole(IntConfig, "4096", 0, 0),
	"leader.replication.throttled.replicas":   {ListConfig, "", isText, "", false},
	"local.retention.bytes":                   whole(LongConfig, "-2", -2, 0),
	"local.retention.ms":                      whole(LongConfig, "-2", -2, 0),
	"max.compaction.lag.ms":                   whole(LongConfig, longest, 1, 0),
	"max.decompressed.message.bytes":          whole(IntConfig, "2147483639", 1, 2147483639),
	"max.message.bytes":                       whole(IntConfig, "1048588", 0, 0),
	"message.timestamp.after.max.ms":          whole(LongConfig, "3600000", 0, 0),
	"message.timestamp.before.max.ms":         whole(LongConfig, longest, 0, 0),
	"message.timestamp.type":                  oneOf("CreateTime", "CreateTime", "LogAppendTime"),
	"min.cleanable.dirty.ratio":               {DoubleConfig, "0.5", isRatio, "must be a number from 0 to 1", false},
	"min.compaction.lag.ms":                   whole(LongConfig, "0", 0, 0),
	"min.insync.replicas":                     whole(IntConfig, "1", 1, 0),
	"preallocate":                             truth("false"),
	"remote.copy.lag.bytes":                   whole(LongConfig, "-1", -1, 0),
	"remote.copy.lag.ms":                      whole(LongConfig, "0", -1, 0),
	"remote.log.copy.disable":                 truth("false"),
	"remote.log.delete.on.disable":            truth("false"),
	"segment.bytes":                           whole(IntConfig, "1073741824", 14, 0),
	"segment.index.bytes":                     whole(IntConfig, "10485760", 4, 0),
	"segment.jitter.ms":                       whole(LongConfig, "0", 0, 0),
	"segment.ms":                              whole(LongConfig, "604800000", 1, 0),
}

func truth(fallback string) TopicConfigKey {
	return TopicConfigKey{BoolConfig, fallback, func(v string) bool { return v == "true" || v == "false" }, "must be true or false", false}
}

// whole is a key with an integer of at least least, and at most most where that is not 0.
func whole(kind ConfigKind, fallback string, least, most int64) TopicConfigKey {
	bits := 64
	rule := "must be an integer >= " + strconv.FormatInt(least, 10)
	if kind == IntConfig {
		bits = 32
	}
	if most != 0 {
		rule += " and <= " + strconv.FormatInt(most, 10)
	}
	return TopicConfigKey{kind, fallback, func(v string) bool {
		n, err := strconv.ParseInt(v, 10, bits)
		return err == nil && n >= least && (most == 0 || n <= most)
	}, rule, false}
}

func oneOf(fallback string, allowed ...string) TopicConfigKey {
	return TopicConfigKey{TextConfig, fallback, func(v string) bool { return slices.Contains(allowed, v) }, "must be one of " + strings.Join(allowed, ", "), false}
}

func isText(string) bool { return true }

func isRatio(v string) bool {
	f, err := strconv.ParseFloat(v, 64)
	return err == nil && f >= 0 && f <= 1
}

func isRetention(v string) bool {
	n, err := strconv.ParseInt(v, 10, 64)
	return err == nil && n >= -1 && strconv.FormatInt(n, 10) == v
}

func isCleanupPolicy(v string) bool {
	return slices.Contains([]string{"", "delete", "compact", "delete,compact", "compact,delete"}, v)
}

// fixedConfig are the keys that do not change once a topic exists.
var fixedConfig = []string{keyDisklessEnable, keyRemoteStorageEnable}

// maxConfigValue bounds a value: a topic's row is read whole.
const maxConfigValue = 4096

// checkConfig is the 400 for the first key, in order, that is unknown or has a
// value it cannot have. field is the path of the config.
func checkConfig(field string, config map[string]string) error {
	for _, k := range slices.Sorted(maps.Keys(config)) {
		path := field + "[" + strconv.Quote(k) + "]"
		known, ok := configKeys[k]
		switch {
		case !ok:
			return invalid(path, "unknown config key, supported keys are %s", strings.Join(slices.Sorted(maps.Keys(configKeys)), ", "))
		case len(config[k]) > maxConfigValue:
			return invalid(path, "must be at most %d bytes", maxConfigValue)
		case !known.valid(config[k]):
			return invalid(path, "%s", known.rule)
		}
	}
	return nil
}

// CheckTopicConfig says why a cluster at a feature level refuses a topic's config; nil if it does not.
func CheckTopicConfig(config map[string]string, level uint64) *Error {
	if err, refused := errors.AsType[*Error](checkConfig("config", config)); refused {
		return err
	}
	if field := laterConfig(config); field != "" && level < KafkaLevel {
		return Errorf(UnsupportedFeatureLevel, "%s: requires feature level %d; run cpnode cluster upgrade first", field, KafkaLevel)
	}
	return nil
}

// checkUnset is the 400 for the first key that cannot be unset.
func checkUnset(field string, unset []string, set map[string]string) error {
	for i, k := range unset {
		path := field + "[" + strconv.Itoa(i) + "]"
		_, known := configKeys[k]
		switch _, both := set[k]; {
		case !known:
			return invalid(path, "unknown config key")
		case slices.Contains(fixedConfig, k):
			return invalid(path, "%s of an existing topic cannot be changed", k)
		case both:
			return invalid(path, "%s is also set", k)
		}
	}
	return atMost(field, len(unset), len(configKeys))
}

// laterKeys came with KafkaLevel.
var laterKeys = []string{"errors.deadletterqueue.group.enable", "max.decompressed.message.bytes", "remote.copy.lag.bytes", "remote.copy.lag.ms"}

// laterConfig is the path of the first setting that needs KafkaLevel; empty if there is none.
func laterConfig(config map[string]string) string {
	if policy, set := config["cleanup.policy"]; set && policy == "" {
		return `config["cleanup.policy"] without a value`
	}
	if LatencyOf(config) == LatencyLow {
		return `config["diskless.latency"] of low`
	}
	for _, k := range laterKeys {
		if _, set := config[k]; set {
			return "config[" + strconv.Quote(k) + "]"
		}
	}
	return ""
}
