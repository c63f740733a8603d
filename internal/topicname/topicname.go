// Package topicname names the topics that cpnode itself writes, for those that must recognize them without importing their owner.
package topicname

// Schemas is the topic of the schema registry.
const Schemas = "_schemas"
