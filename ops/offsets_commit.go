package ops

import (
	"fmt"

	"github.com/cpnode/cpnode/store"
)

// CommitOffsetsRequest stores committed offsets. One log entry can hold many groups, and a request with many offsets is
// split into several entries. The latest commit wins, even if its offset is lower. `sequence` increases with each commit in
// a group epoch, so a delayed commit never overwrites a later one. `errors` has one entry per partition. Negative offsets
// require feature level 7.
//
// With `transactional_id`, `producer_id` and `producer_epoch`, the offsets are pending until the transaction ends. The
// group must have been added, unless the commit has `adds_group`. A plain commit with a later `sequence` wins.
// `checks_number` is as for commit-file.
type CommitOffsetsRequest struct {
	Commits []OffsetCommit `json:"commits"`
}

// OffsetCommit is one commit of one group.
type OffsetCommit struct {
	GroupID    string            `json:"group_id" maxlen:"1024"`
	GroupEpoch int64             `json:"group_epoch"`
	Sequence   int64             `json:"sequence" min:"0" doc:"Increases with each commit in a group epoch. A commit that arrives after a later one does not overwrite the partitions that the later one wrote."`
	Offsets    []CommittedOffset `json:"offsets"`

	TransactionalID string `json:"transactional_id,omitzero" default:"" maxlen:"1024" doc:"The offsets are pending until this id's transaction ends. Requires feature level 7."`
	ProducerID      int64  `json:"producer_id,omitzero" default:"0" doc:"Only with transactional_id."`
	ProducerEpoch   int16  `json:"producer_epoch,omitzero" default:"0" doc:"Only with transactional_id."`
	AddsGroup       bool   `json:"adds_group,omitzero" default:"false" doc:"Transaction version 2: the group need not have been added, and a transaction is opened if none is open."`

	ChecksNumber      bool  `json:"checks_number,omitzero" default:"false" doc:"The offsets join only the transaction of transaction_number. Requires feature level 8."`
	TransactionNumber int64 `json:"transaction_number,omitzero" default:"0" min:"0" doc:"That of the transaction which was open when the offsets reached their coordinator."`
}

// CommittedOffset is how far one partition was read.
type CommittedOffset struct {
	TopicID     store.TopicID `json:"topic_id"`
	Partition   int32         `json:"partition" min:"0"`
	Offset      int64         `json:"offset" doc:"Offset of the next record to consume. From feature level 7 it may be negative, as in Kafka."`
	LeaderEpoch int32         `json:"leader_epoch" default:"-1" min:"-1"`
	Metadata    string        `json:"metadata" default:"" maxlen:"4096"`
}

// CommitOffsetsResponse answers each commit in the order of the request.
type CommitOffsetsResponse struct {
	Commits []CommittedOffsets `json:"commits"`
}

// CommittedOffsets is NOT_COORDINATOR as a whole when the group has another epoch, and GROUP_ID_NOT_FOUND for a share
// group; in a transaction it may be
// INVALID_PRODUCER_ID_MAPPING, INVALID_PRODUCER_EPOCH, INVALID_TXN_STATE or INVALID_COMMIT_OFFSET_SIZE. Else each of
// its partitions has an error of its own, in the order of the request.
type CommittedOffsets struct {
	GroupID string `json:"group_id"`
	Error   Code   `json:"error"`
	Errors  []Code `json:"errors" doc:"NONE, or UNKNOWN_TOPIC_ID if the topic or partition does not exist."`
}

// Validate bounds the request: its offsets over all commits, too.
func (r *CommitOffsetsRequest) Validate(lim Limits) error {
	offsets := 0
	for i := range r.Commits {
		if c := &r.Commits[i]; c.transactional() && !ValidTransactionalID(c.TransactionalID) {
			return checkTransactionalID(fmt.Sprintf("commits[%d].transactional_id", i), c.TransactionalID)
		}
		n := len(r.Commits[i].Offsets)
		if err := atMost(fmt.Sprintf("commits[%d].offsets", i), n, lim.Items); err != nil {
			return err
		}
		if offsets += n; offsets > lim.AnswerRows {
			return Errorf(RequestTooLarge, "commits: more than %d offsets", lim.AnswerRows)
		}
	}
	return atMost("commits", len(r.Commits), lim.Items)
}

// Begin logs entries of s.ItemRows offsets, of one group or of many: one, unless many came.
func (r *CommitOffsetsRequest) Begin(s Settings) Steps {
	items, of := offsetParts(r.Commits, s.ItemRows)
	steps := gate(&together[OffsetCommit, *CommittedOffsets]{
		items: items, budget: s.ItemRows, weigh: (*OffsetCommit).weight,
		decide:  writesOffsets,
		command: func(items []OffsetCommit) Command { return &commitOffsets{items} },
		respond: func(parts []*CommittedOffsets) any {
			answer := &CommitOffsetsResponse{Commits: make([]CommittedOffsets, len(r.Commits))}
			for i, part := range parts {
				a := &answer.Commits[of[i]]
				if a.Error != "" && a.Error != None {
					continue
				}
				a.GroupID = part.GroupID
				a.Error = part.Error
				a.Errors = append(a.Errors, part.Errors...)
				if a.Error != None { // of the whole, also where the group was taken after the first part
					a.Errors = nil
				}
			}
			return answer
		},
	}, KafkaLevel, r.newField())
	for i := range r.Commits {
		if r.Commits[i].numbered() {
			return gate(steps, TransactionNumberLevel, fmt.Sprintf("commits[%d].checks_number", i))
		}
	}
	return steps
}

func (c *OffsetCommit) transactional() bool {
	return c.TransactionalID != "" || c.ProducerID != 0 || c.ProducerEpoch != 0 || c.AddsGroup || c.numbered()
}

func (c *OffsetCommit) numbered() bool { return c.ChecksNumber || c.TransactionNumber != 0 }

// newField is the path of the first thing that needs feature level 7; empty if there is none.
func (r *CommitOffsetsRequest) newField() string {
	for i := range r.Commits {
		if r.Commits[i].transactional() {
			return fmt.Sprintf("commits[%d].transactional_id", i)
		}
		for j := range r.Commits[i].Offsets {
			if r.Commits[i].Offsets[j].Offset < 0 {
				return fmt.Sprintf("commits[%d].offsets[%d].offset below 0", i, j)
			}
		}
	}
	return ""
}

// offsetParts parts commits that are too large for an entry. The result also says which commit
// each part is of.
func offsetParts(commits []OffsetCommit, rows int64) (parts []OffsetCommit, of []int) {
	parts = make([]OffsetCommit, 0, len(commits))
	of = make([]int, 0, len(commits))
	for i := range commits {
		part := commits[i]
		begin := 0
		weight := int64(0)
		for n := range commits[i].Offsets {
			if n > begin && weight >= rows {
				part.Offsets = commits[i].Offsets[begin:n]
				parts = append(parts, part)
				of = append(of, i)
				begin = n
				weight = 0
			}
			weight += commits[i].Offsets[n].weight()
		}
		part.Offsets = commits[i].Offsets[begin:]
		parts = append(parts, part)
		of = append(of, i)
	}
	return parts, of
}

func (o *CommittedOffset) weight() int64 { return 1 + textWeight(o.Metadata) }

func (c *OffsetCommit) weight() int64 {
	weight := 1 + textWeight(c.GroupID) + textWeight(c.TransactionalID)
	for i := range c.Offsets {
		weight += c.Offsets[i].weight()
	}
	return weight
}

// commitOffsets is the logged command.
type commitOffsets struct{ commits []OffsetCommit }

func (*commitOffsets) Op() string { return "commit-offsets" }

func (c *commitOffsets) fields() []any { return []any{&c.commits} }

// Apply writes a row an offset of the command.
func (c *commitOffsets) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	return answerEach(c.commits, func(commit *OffsetCommit) (*CommittedOffsets, error) {
		answer, _, err := commit.carryOut(&tx.ReadTx, tx, nowMs)
		return answer, err
	})
}

// writesOffsets says by reading whether a commit writes a row.
func writesOffsets(tx *store.ReadTx, c *OffsetCommit, nowMs int64) (change[*CommittedOffsets], error) {
	answer, changes, err := c.carryOut(tx, nil, nowMs)
	decided := change[*CommittedOffsets]{answer: answer}
	if changes {
		decided.write = func(*store.WriteTx) error { return nil } // Apply does, offset by offset
	}
	return decided, err
}

// carryOut goes over the offsets in order, each on what the ones before it left. Without a
// transaction to write it stops at the first that would.
func (c *OffsetCommit) carryOut(tx *store.ReadTx, to *store.WriteTx, nowMs int64) (answer *CommittedOffsets, changes bool, err error) {
	g, code, err := groupAt(tx, c.GroupID, c.GroupEpoch)
	if code == None && g.Share {
		code = GroupIDNotFound
	}
	answer = &CommittedOffsets{GroupID: c.GroupID, Error: code}
	if err != nil || code != None {
		return answer, false, err
	}
	if c.transactional() {
		return c.pend(tx, to, g.ID, nowMs)
	}
	answer.Errors = make([]Code, len(c.Offsets))
	for i := range c.Offsets {
		o := &c.Offsets[i]
		k := store.LogKey{Topic: o.TopicID, Partition: o.Partition}
		known, counts, err := c.decideOffset(tx, g.ID, k, o)
		answer.Errors[i] = None
		switch {
		case err != nil:
			return nil, false, err
		case !known:
			answer.Errors[i] = UnknownTopicID
		case counts && to == nil:
			return answer, true, nil
		case counts:
			if err := putOffset(to, g.ID, k, c.row(o, nowMs)); err != nil {
				return nil, false, err
			}
		}
	}
	return answer, false, nil
}

func (c *OffsetCommit) row(o *CommittedOffset, nowMs int64) store.GroupOffset {
	return store.GroupOffset{Offset: o.Offset, LeaderEpoch: o.LeaderEpoch, Metadata: o.Metadata, CommittedAt: nowMs, GroupEpoch: c.GroupEpoch, Sequence: c.Sequence}
}

// decideOffset says whether the partition is there, and whether the offset counts: it does not
// where a later commit wrote the row, or this very one.
func (c *OffsetCommit) decideOffset(tx *store.ReadTx, group uint64, k store.LogKey, o *CommittedOffset) (known, counts bool, err error) {
	if known, err = hasPartition(tx, k); err != nil || !known {
		return false, false, err
	}
	row, ok, err := tx.GroupOffset(group, k)
	if err != nil || !ok || row.GroupEpoch != c.GroupEpoch || row.Sequence != c.Sequence {
		return true, !ok || row.GroupEpoch != c.GroupEpoch || row.Sequence < c.Sequence, err
	}
	return true, row.Offset != o.Offset || row.LeaderEpoch != o.LeaderEpoch || row.Metadata != o.Metadata, nil
}

// hasPartition says whether a live topic has the partition: its log, or of a classic one its
// registration.
func hasPartition(tx *store.ReadTx, k store.LogKey) (bool, error) {
	_, ok, err := tx.LiveLog(k)
	if err == nil && !ok {
		_, ok, err = tx.Registration(k)
	}
	return ok, err
}
