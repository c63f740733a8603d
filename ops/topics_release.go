package ops

import (
	"errors"

	"github.com/cpnode/cpnode/store"
)

// releaseTopics is the log command with which a purge begins. It takes the topics whose purge time has come out of the trash,
// which makes their deletion permanent, and queues their logs for the purge.
//
// A topic is released as a whole in one entry, and the purge touches only released topics. An undelete-topic is therefore either
// before that entry in the log, and restores all of the topic's data, or after it, and fails. It can never restore a topic that
// is partly purged.
type releaseTopics struct {
	asOfMs int64 // topics whose purge time is at or before this time are released
	logs   int64 // no further topic is released once this many logs have been
}

// releasedLogs is the result of releaseTopics: the number of logs that it has queued for the purge.
type releasedLogs int64

func (*releaseTopics) Op() string { return "release-topics" }

func (c *releaseTopics) fields() []any { return []any{&c.asOfMs, &c.logs} }

// Apply releases the due topics, earliest purge time first. A topic cannot be split, so the last one may exceed c.logs by its
// number of partitions, which create-topics limits.
func (c *releaseTopics) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	// Every topic in the trash has at least one log, so c.logs topics are enough to use up the budget.
	due, err := dueTopics(&tx.ReadTx, c.asOfMs, c.logs)
	if err != nil {
		return nil, err
	}
	logs := int64(0)
	for i := 0; i < len(due) && logs < c.logs; i++ {
		t, _, err := tx.Topic(due[i])
		if err != nil {
			return nil, err
		}
		if err := tx.ReleaseTopic(due[i], t, nowMs); err != nil {
			return nil, err
		}
		logs += t.Logs
	}
	return releasedLogs(logs), nil
}

// dueTopics returns up to limit topics in the trash whose purge time is at or before asOfMs, earliest first. It skips the topics whose
// tables still need records, of which there are at most maxTables.
func dueTopics(tx *store.ReadTx, asOfMs, limit int64) (due []store.TopicID, err error) {
	var topicErr error
	err = tx.Trash(func(id store.TopicID, purgeAt int64) bool {
		if purgeAt > asOfMs {
			return false
		}
		var isNeeded bool
		if isNeeded, topicErr = isNeededByTable(tx, id); !isNeeded {
			due = append(due, id)
		}
		return topicErr == nil && int64(len(due)) < limit
	})
	return due, errors.Join(err, topicErr)
}

func isNeededByTable(tx *store.ReadTx, id store.TopicID) (bool, error) {
	topic, _, err := tx.Topic(id)
	if err != nil {
		return false, err
	}
	return tableNeedsRecords(tx, id, &topic)
}

// releaseSteps is the Steps of purge-deleted-logs. It releases the due topics from the trash, forgets the obsolete erasures, and
// then delegates to purgeSteps.
type releaseSteps struct {
	*purgeSteps
	capLeft      int64 // logs that the client's cap still allows to release
	hasDueTopics bool  // the latest read found a due topic in the trash
}

// Next returns a releaseTopics command while topics are due and the cap allows it, then a forgetErasures command while
// erasures are obsolete, and after that the commands of the purge.
func (s *releaseSteps) Next(tx *store.ReadTx, nowMs int64) (Command, error) {
	// Releasing ends once the purge has fixed its window, which would not include logs that are released later.
	if !s.hasWindow {
		due, err := dueTopics(tx, nowMs, 1)
		if err != nil {
			return nil, err
		}
		s.hasDueTopics = len(due) > 0
		if s.hasDueTopics && s.capLeft > 0 {
			return &releaseTopics{asOfMs: nowMs, logs: min(s.capLeft, s.command.rows)}, nil
		}
		if obsolete, err := obsoleteErasures(tx, 1); err != nil || len(obsolete) > 0 {
			return &forgetErasures{limit: erasuresPerEntry}, err
		}
	}
	return s.purgeSteps.Next(tx, nowMs)
}

// Took records the result of a command. Only the purge, which comes last, can complete the request.
func (s *releaseSteps) Took(result any) bool {
	switch result := result.(type) {
	case releasedLogs:
		s.capLeft -= int64(result)
		return false
	case forgottenErasures:
		return false
	}
	return s.purgeSteps.Took(result)
}

// Answer returns the response of the purge. A due topic that the cap has left in the trash counts as remaining work.
func (s *releaseSteps) Answer() any {
	if s.hasDueTopics {
		s.response.MoreRemain = true
		s.response.CapReached = true
	}
	return &s.response
}
