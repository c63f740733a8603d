package server

import (
	"errors"
	"fmt"

	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
	"github.com/cpnode/cpnode/store"
)

// maxDeadLetterPartitions bounds the rows that are read to count a group's waiting records.
const maxDeadLetterPartitions = 10_000

// deadLettersOf returns the status of a share group's dead-letter topic, or nil if the group has none.
func (s *Server) deadLettersOf(id string, members int) (status *console.DeadLetters, _ error) {
	err := s.readState(func(tx *store.ReadTx) error {
		config, err := tx.GroupConfig(id)
		topic := config[groupconfig.DeadLetterTopic.Name]
		if err != nil || topic == "" {
			return err
		}
		status = &console.DeadLetters{Topic: topic}
		if status.WaitingByTopic, status.Incomplete, err = countWaitingRecords(tx, id); err != nil {
			return err
		}
		status.Problem, err = s.deadLetterTopicProblem(tx, topic)
		return err
	})
	if err != nil || status == nil {
		return nil, err
	}
	status.Delay = "brokers are writing the dead-letter records; if this persists, the object store is unavailable or the topic rejects " +
		"the records, and the brokers' logs have the error"
	if members == 0 {
		status.Delay = "the group has no members, and after a change of brokers only a member's fetch resumes the writing"
	}
	return status, nil
}

// countWaitingRecords counts, by topic, the records that are waiting until their dead-letter records are stored.
func countWaitingRecords(tx *store.ReadTx, id string) (waiting map[string]int64, incomplete bool, _ error) {
	waiting = map[string]int64{}
	g, found, err := tx.Group(id)
	if err != nil || !found {
		return waiting, false, err
	}
	rows := 0
	err = tx.SharePartitions(g.ID, store.LogKey{}, func(k store.LogKey, p *store.SharePartition) (bool, error) {
		rows++
		var records int64
		for run := range p.Runs.From(p.StartOffset) {
			if run.DeadLetter != 0 {
				records += run.LastOffset - run.FirstOffset + 1
			}
		}
		if records == 0 {
			return rows < maxDeadLetterPartitions, nil
		}
		t, exists, err := tx.Topic(k.Topic)
		if exists && !t.Deleted {
			waiting[t.Name] += records
		}
		return rows < maxDeadLetterPartitions, err
	})
	return waiting, rows == maxDeadLetterPartitions, err
}

// deadLetterTopicProblem explains why a broker with this node's configuration cannot write to a dead-letter topic, or is empty.
func (s *Server) deadLetterTopicProblem(tx *store.ReadTx, name string) (string, error) {
	if rejection := s.config.Kafka.CheckGroupConfig(nil, map[string]string{groupconfig.DeadLetterTopic.Name: name}); rejection != nil {
		return rejection.Error(), nil //nolint:nilerr // the rejection is the result
	}
	id, exists, err := tx.TopicByName(name)
	if err != nil || (!exists && s.config.Kafka.AutoCreateDeadLetterTopics) {
		return "", err
	}
	if !exists {
		return missingDeadLetterTopicProblem(tx, name)
	}
	topic, _, err := tx.Topic(id)
	return groupconfig.DeadLetterTopicProblem(name, true, topic.Config), err
}

// missingDeadLetterTopicProblem advises restoring a dead-letter topic that it finds in the trash, and otherwise creating the topic.
func missingDeadLetterTopicProblem(tx *store.ReadTx, name string) (string, error) {
	const maxSearchedTopics = 10_000
	var topic store.Topic
	var topicErr error
	searched := 0
	err := tx.Trash(func(id store.TopicID, _ int64) bool {
		searched++
		topic, _, topicErr = tx.Topic(id)
		return topicErr == nil && topic.Name != name && searched < maxSearchedTopics
	})
	if topic.Name == name {
		return fmt.Sprintf("the dead-letter topic %s is in the trash; `cpnode topic undelete %[1]s` restores it", name), err
	}
	return groupconfig.DeadLetterTopicProblem(name, false, nil), errors.Join(err, topicErr)
}
