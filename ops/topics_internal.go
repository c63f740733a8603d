package ops

import (
	"slices"

	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/internal/kafka/topicname"
	"github.com/cpnode/cpnode/store"
)

// The names of Kafka's internal topics have rules of their own:
//
//   - A new __consumer_offsets is the offsets feed, which the leader fills with the groups and offsets of the state. It is always
//     compacted, keeps its name and its number of partitions, and takes records from nobody else.
//   - The other names cannot be given to a topic.
//
// A mark in the topic's row tells the feed, and not its name, because a topic from before that level stays an ordinary one. The rules
// do not apply to classic topics: their brokers have internal topics of their own.

// OffsetsFeedUploader is the uploader_broker_id of the commits that may append to the offsets feed. No broker has that id, even
// before it is registered.
const OffsetsFeedUploader = -2

// createsOffsetsFeed reports whether t becomes the offsets feed if it is a new topic.
func (t CreateTopic) createsOffsetsFeed(tx *store.ReadTx) bool {
	return t.TopicName == topicname.Offsets && rulesOf(tx).hasOffsetsFeed()
}

// isInternalName reports whether an ordinary topic can no longer get that name.
func isInternalName(tx *store.ReadTx, name string) bool {
	return (name == topicname.Offsets || topicname.IsReserved(name)) && rulesOf(tx).hasOffsetsFeed()
}

func reservedName(name string) *Error {
	return Errorf(InvalidRequest, "the name %s is reserved for an internal topic of Kafka", name)
}

// withInternalRules returns the command as it applies to the topic, or the reason to reject it. t is the topic's row if known is true,
// and otherwise its new row. adds says that the command would create partitions.
func (c *createTopic) withInternalRules(tx *store.ReadTx, t *store.Topic, known, adds bool) (*createTopic, *Error) {
	r := &c.topic
	switch {
	case !known && !t.OffsetsFeed && isInternalName(tx, r.TopicName):
		return nil, reservedName(r.TopicName)
	case !t.OffsetsFeed:
		return c, nil
	case adds && (known || r.FirstPartition != 0):
		// A group's records would move to another partition, and compaction would never remove those in the former one.
		return nil, Errorf(InvalidRequest, "%s keeps the partitions that it was created with; delete it and create it again", t.Name)
	}
	if err := topicconfig.CheckOffsetsFeed(r.Config); err != nil {
		return nil, Errorf(InvalidConfig, "%v", err)
	}
	adjusted := *c
	// Kafka's AlterConfigs unsets every key that it does not name.
	adjusted.topic.Unset = slices.DeleteFunc(slices.Clone(r.Unset), func(key string) bool { return key == topicconfig.CleanupPolicy.Name })
	if !known {
		adjusted.topic.Config = topicconfig.OfNewOffsetsFeed(r.Config)
		adjusted.topic.Compact = true // without compaction the feed would grow for ever, so it is rejected then
	}
	return &adjusted, nil
}

// checkRenaming returns the reason why a topic cannot come back from the trash under name, or nil.
func checkRenaming(tx *store.ReadTx, t *store.Topic, name string) *Error {
	switch {
	case name == t.Name:
		return nil
	case t.OffsetsFeed:
		return Errorf(InvalidRequest, "the internal topic %s cannot be renamed", t.Name)
	case isInternalName(tx, name):
		return reservedName(name)
	}
	return nil
}

// closedTopic returns the id of the offsets feed, unless there is none or the commit is the feed's own. It is then zero. Brokers reject
// records for the feed themselves, but those of earlier releases take it for an ordinary topic.
func (r *CommitFileRequest) closedTopic(tx *store.ReadTx) (store.TopicID, error) {
	if !rulesOf(tx).hasOffsetsFeed() || r.UploaderBrokerID == OffsetsFeedUploader {
		return store.TopicID{}, nil
	}
	id, exists, err := tx.TopicByName(topicname.Offsets)
	isNamed := func(b CommitBatch) bool { return b.TopicID == id }
	if err != nil || !exists || !slices.ContainsFunc(r.Batches, isNamed) {
		return store.TopicID{}, err
	}
	if t, _, err := tx.Topic(id); err != nil || !t.OffsetsFeed {
		return store.TopicID{}, err
	}
	return id, nil
}
