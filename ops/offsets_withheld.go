package ops

import (
	"cmp"
	"slices"

	"github.com/cpnode/cpnode/store"
)

// A topic in the trash keeps its offsets, but get-offsets omits them. A consumer that took this for "never committed" would reset
// its position, and would skip records once the topic is restored. So the response can name the topics that it withholds.

// withheldTopics returns the sorted names of the requested topics for which the group has offsets that the response omits.
func (q *offsetsQuery) withheldTopics(asked *GroupPartitions) (names []string, err error) {
	g, ok, err := q.tx.Group(asked.GroupID)
	if err != nil || !ok {
		return nil, err
	}
	ids, err := q.topicIDsByName(asked.TopicNames)
	if err != nil {
		return nil, err
	}
	// The first ids come from names, and count even if the topic is live. The rest come from partitions, whose offsets are
	// omitted only if the topic is in the trash.
	named := len(ids)
	for i, p := range asked.Partitions {
		if i == 0 || p.TopicID != asked.Partitions[i-1].TopicID {
			ids = append(ids, p.TopicID)
		}
	}
	for i, id := range ids {
		t, _, err := q.tx.Topic(id)
		if err != nil {
			return nil, err
		}
		if i >= named && !t.InTrash() {
			continue
		}
		committed, err := hasOffsetsOf(q.tx, g.ID, id)
		if err != nil {
			return nil, err
		}
		if committed {
			names = append(names, t.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

// topicIDsByName returns, for each name, the live topic or else all topics in the trash that had it. A live topic is included
// because it may have been restored since the caller failed to find it.
func (q *offsetsQuery) topicIDsByName(names []string) (ids []store.TopicID, err error) {
	for _, name := range names {
		if CheckTopicName(name) != nil {
			continue
		}
		id, live, err := q.tx.TopicByName(name)
		if err != nil {
			return nil, err
		}
		found := []store.TopicID{id}
		if !live {
			if found, err = q.trashedTopics(name); err != nil {
				return nil, err
			}
		}
		if q.rowsLeft -= len(found); q.rowsLeft < 0 {
			return nil, errTooManyOffsets
		}
		ids = append(ids, found...)
	}
	return ids, nil
}

// trashedTopics returns the topics in the trash that had the given name. The trash is read once for each request.
func (q *offsetsQuery) trashedTopics(name string) ([]store.TopicID, error) {
	if q.trash != nil {
		return q.trash[name], nil
	}
	q.trash = map[string][]store.TopicID{}
	var topicErr error
	err := q.tx.Trash(func(id store.TopicID, _ int64) bool {
		var t store.Topic
		t, _, topicErr = q.tx.Topic(id)
		q.trash[t.Name] = append(q.trash[t.Name], id)
		return topicErr == nil
	})
	return q.trash[name], cmp.Or(err, topicErr)
}

// hasOffsetsOf reports whether the group has a committed offset for any partition of the topic.
func hasOffsetsOf(tx *store.ReadTx, group uint64, topic store.TopicID) (found bool, err error) {
	err = tx.GroupOffsets(group, store.LogKey{Topic: topic}, func(k store.LogKey, _ *store.GroupOffset) (bool, error) {
		found = k.Topic == topic
		return false, nil
	})
	return found, err
}
