package ops

import "github.com/cpnode/cpnode/store"

// releaseTopics is the logged command with which a purge begins: it takes topics whose purge time
// has come out of the trash. An undelete is before it in the log or behind it, and so never finds
// a topic of which a part is gone.
type releaseTopics struct {
	asOfMs int64
	logs   int64 // no further topic is taken once so many logs were
}

// released is the result: how many logs went to the purge.
type released int64

func (*releaseTopics) Op() string { return "release-topics" }

func (c *releaseTopics) fields() []any { return []any{&c.asOfMs, &c.logs} }

// Apply rewrites fewer than c.logs logs, and those of one more topic, which create-topics bounds.
func (c *releaseTopics) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	due, err := dueTopics(&tx.ReadTx, c.asOfMs, c.logs) // each has a log at least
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
	return released(logs), nil
}

// dueTopics is the first topics in the trash whose purge time has come.
func dueTopics(tx *store.ReadTx, asOfMs, limit int64) (due []store.TopicID, err error) {
	err = tx.Trash(func(id store.TopicID, purgeAt int64) bool {
		if purgeAt > asOfMs {
			return false
		}
		due = append(due, id)
		return int64(len(due)) < limit
	})
	return due, err
}

// releaseSteps releases the topics that are due, and then purges.
type releaseSteps struct {
	*purgeSteps
	left int64 // of the client's cap, in logs
	more bool  // the cap left a topic that is due
}

func (s *releaseSteps) Next(tx *store.ReadTx, nowMs int64) (Command, error) {
	if !s.begun {
		due, err := dueTopics(tx, nowMs, 1)
		if err != nil {
			return nil, err
		}
		if s.more = len(due) > 0; s.more && s.left > 0 {
			return &releaseTopics{asOfMs: nowMs, logs: min(s.left, s.command.rows)}, nil
		}
	}
	return s.purgeSteps.Next(tx, nowMs)
}

func (s *releaseSteps) Took(result any) bool {
	if logs, ok := result.(released); ok {
		s.left -= int64(logs)
		return false
	}
	return s.purgeSteps.Took(result)
}

func (s *releaseSteps) Answer() any {
	if s.more {
		s.answer.MoreRemain = true
		s.answer.CapReached = true
	}
	return &s.answer
}
