package ops

import "github.com/cpnode/cpnode/store"

// FindLogsToCompactRequest lists the partitions whose pass is due at `now_ms`, or running. Pass `next` as `after` until it
// is empty.
//
// A partition with an unreadable batch is due again after an hour. If nothing else makes it due, it has `retry`, and a pass
// is of use only once the batch at `retry_offset` can be read.
type FindLogsToCompactRequest struct {
	NowMs     int64  `json:"now_ms" min:"0" doc:"The caller's time, in Unix ms."`
	MaxWaitMs int64  `json:"max_wait_ms" default:"3600000" min:"0" doc:"Upper limit for a topic's segment.ms."`
	After     string `json:"after" default:"" doc:"The next value of the previous response; empty = from the start."`
}

// FindLogsToCompactResponse is one page; Next is empty on the last one. A page may be empty and still have a Next.
type FindLogsToCompactResponse struct {
	Logs       []LogToCompact `json:"logs" doc:"By topic id and partition."`
	DirtyBytes int64          `json:"dirty_bytes" doc:"Of all compacted partitions that this page has passed, listed or not."`
	Next       string         `json:"next"`
}

// LogToCompact is one such partition.
type LogToCompact struct {
	TopicID   store.TopicID `json:"topic_id"`
	Partition int32         `json:"partition"`
	DueSince  int64         `json:"due_since" doc:"Unix ms."`
	Leased    bool          `json:"leased" doc:"A worker is compacting it."`
	Batches   int64         `json:"batches"`
	ByteSize  int64         `json:"byte_size"`

	Retry       bool  `json:"retry,omitzero" doc:"It is due only because the last pass could not read a batch."`
	RetryOffset int64 `json:"retry_offset,omitzero" doc:"With retry: the lowest such offset. While that is unreadable, skip the pass."`
}

// Validate reads the position.
func (r *FindLogsToCompactRequest) Validate(Limits) error {
	_, err := parseLogPosition(r.After)
	return err
}

// Query reads each topic's row, and the logs of compacted topics only. It ends once it has read lim.AnswerRows rows of
// any kind, or listed lim.ListedMaximum logs.
func (r *FindLogsToCompactRequest) Query(tx *store.ReadTx, lim Limits) (any, error) {
	at, err := parseLogPosition(r.After)
	if err != nil {
		return nil, err
	}
	s := compactionScan{request: r, tx: tx, limits: lim, at: at.key, answer: &FindLogsToCompactResponse{Logs: []LogToCompact{}}}
	if t, ok, err := tx.Topic(at.key.Topic); err != nil {
		return nil, err
	} else if ok {
		if more, err := s.logs(&t); err != nil || !more {
			return s.answer, err
		}
	}
	return s.answer, tx.Topics(at.key.Topic, func(id store.TopicID, t *store.Topic) (bool, error) {
		if !s.advance(store.LogKey{Topic: id, Partition: -1}) {
			return false, nil
		}
		return s.logs(t)
	})
}

// compactionScan fills one page.
type compactionScan struct {
	request *FindLogsToCompactRequest
	tx      *store.ReadTx
	limits  Limits
	answer  *FindLogsToCompactResponse
	at      store.LogKey
	read    int
}

// advance moves on to a topic or a log, unless the page ends before it.
func (s *compactionScan) advance(to store.LogKey) bool {
	if s.read >= s.limits.AnswerRows || len(s.answer.Logs) >= s.limits.ListedMaximum {
		s.answer.Next = logPosition{key: s.at}.String()
		return false
	}
	s.at = to
	s.read = s.read + 1
	return true
}

// logs goes through the rest of the present topic, and reports whether the page goes on.
func (s *compactionScan) logs(t *store.Topic) (bool, error) {
	if !isCompacted(t) {
		return true, nil
	}
	rules := rulesOf(t, s.request.MaxWaitMs, s.request.NowMs, s.limits)
	err := s.tx.LogsOfTopic(s.at.Topic, s.at.Partition, func(k store.LogKey, l *store.Log) (_ bool, err error) {
		if !s.advance(k) {
			return false, nil
		}
		s.answer.DirtyBytes += l.DirtyBytes()
		pass := l.Compaction().Pass
		due := duePass{since: min(pass.DueSince, rules.nowMs)}
		if !pass.Running {
			due, err = rules.next(s.tx, l)
		}
		if s.read += due.rowsRead; due.since <= rules.nowMs {
			found := LogToCompact{k.Topic, k.Partition, due.since, leased(&pass, rules.nowMs), l.Batches(), l.ByteSize, due.retry, 0}
			if due.retry {
				found.RetryOffset = l.Compaction().Unread
			}
			s.answer.Logs = append(s.answer.Logs, found)
		}
		return true, err
	})
	return s.answer.Next == "", err
}
