package ops

import (
	"cmp"
	"slices"

	"github.com/cpnode/cpnode/store"
)

// A topic in the trash keeps its offsets, and get-offsets leaves them out. A consumer that took this for "never
// committed" would reset its position, and skip records once the topic is back.

// withheld names the topics asked for whose offsets the response lacks.
func (q *offsetsQuery) withheld(asked *GroupPartitions) (names []string, err error) {
	g, ok, err := q.tx.Group(asked.GroupID)
	if err != nil || !ok {
		return nil, err
	}
	ids, err := q.idsOf(asked.TopicNames)
	if err != nil {
		return nil, err
	}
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

// idsOf returns the topics of these names. One that lives may have been undeleted since the caller looked for it.
func (q *offsetsQuery) idsOf(names []string) (ids []store.TopicID, err error) {
	for _, name := range names {
		if CheckTopicName(name) != nil {
			continue
		}
		id, lives, err := q.tx.TopicByName(name)
		if err != nil {
			return nil, err
		}
		found := []store.TopicID{id}
		if !lives {
			if found, err = q.trashed(name); err != nil {
				return nil, err
			}
		}
		if q.left -= len(found); q.left < 0 {
			return nil, errTooManyOffsets
		}
		ids = append(ids, found...)
	}
	return ids, nil
}

// trashed returns the topics in the trash that had a name. The trash is read once for a request.
func (q *offsetsQuery) trashed(name string) ([]store.TopicID, error) {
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

func hasOffsetsOf(tx *store.ReadTx, group uint64, topic store.TopicID) (found bool, err error) {
	err = tx.GroupOffsets(group, store.LogKey{Topic: topic}, func(k store.LogKey, _ *store.GroupOffset) (bool, error) {
		found = k.Topic == topic
		return false, nil
	})
	return found, err
}
