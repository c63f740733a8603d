// Package topicname names the topics that cpnode itself writes, for those that must recognize them without importing their owner.
// It also has Kafka's rule for all topic names.
package topicname

import "strings"

// Schemas is the topic of the schema registry.
const Schemas = "_schemas"

// Offsets is the topic in which Kafka keeps groups and their offsets. In cpnode it is a feed of what the state has.
const Offsets = "__consumer_offsets"

// IsReserved reports whether Kafka has an internal topic of that name, and cpnode has none. An ordinary topic in its place would
// tell the tools that read it that there is nothing to report.
func IsReserved(name string) bool {
	return name == "__transaction_state" || name == "__share_group_state" || name == "__cluster_metadata"
}

// MaxLength is the length of the longest legal name.
const MaxLength = 249

// IsLegal reports whether name satisfies Kafka's rule for topic names.
func IsLegal(name string) bool {
	const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
	return name != "" && name != "." && name != ".." && len(name) <= MaxLength && strings.Trim(name, letters) == ""
}
