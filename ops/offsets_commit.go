package ops

import (
	"fmt"

	"github.com/cpnode/cpnode/store"
)

// CommitOffsetsRequest stores committed offsets. One log entry can hold many groups, and a request with many offsets is
// split into several entries. The latest commit wins, even if its offset is lower. `sequence` increases with each commit in
// a group epoch, so a delayed commit never overwrites a later one. `errors` has one entry per partition. An offset may be
// negative.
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

	TransactionalID string `json:"transactional_id,omitzero" default:"" maxlen:"1024" doc:"The offsets are pending until this id's transaction ends."`
	ProducerID      int64  `json:"producer_id,omitzero" default:"0" doc:"Only with transactional_id."`
	ProducerEpoch   int16  `json:"producer_epoch,omitzero" default:"0" doc:"Only with transactional_id."`
	AddsGroup       bool   `json:"adds_group,omitzero" default:"false" doc:"Transaction version 2: the group need not have been added, and a transaction is opened if none is open."`

	ChecksNumber      bool  `json:"checks_number,omitzero" default:"false" doc:"The offsets join only the transaction of transaction_number."`
	TransactionNumber int64 `json:"transaction_number,omitzero" default:"0" min:"0" doc:"The number of the transaction that was open when the offsets reached the coordinator."`
}

// CommittedOffset is a group's position in one partition.
type CommittedOffset struct {
	TopicID     store.TopicID `json:"topic_id"`
	Partition   int32         `json:"partition" min:"0"`
	Offset      int64         `json:"offset" doc:"Offset of the next record to consume. It may be negative, as in Kafka."`
	LeaderEpoch int32         `json:"leader_epoch" default:"-1" min:"-1"`
	Metadata    string        `json:"metadata" default:"" maxlen:"4096"`
}

// CommitOffsetsResponse has one result for each commit, in request order.
type CommitOffsetsResponse struct {
	Commits []CommittedOffsets `json:"commits"`
}

// CommittedOffsets is the result for one commit. Error applies to the whole commit. It is NOT_COORDINATOR if the group has
// another epoch, and GROUP_ID_NOT_FOUND for a share group. In a transaction it may also be INVALID_PRODUCER_ID_MAPPING,
// INVALID_PRODUCER_EPOCH, INVALID_TXN_STATE or INVALID_COMMIT_OFFSET_SIZE. If it is NONE, Errors has one code for each partition,
// in request order.
type CommittedOffsets struct {
	GroupID string `json:"group_id"`
	Error   Code   `json:"error"`
	Errors  []Code `json:"errors" doc:"NONE, or UNKNOWN_TOPIC_ID if the topic or partition does not exist."`
}

// Validate checks the transactional ids, and limits the number of offsets both for each commit and in total.
func (r *CommitOffsetsRequest) Validate(lim Limits) error {
	offsets := 0
	for i := range r.Commits {
		if c := &r.Commits[i]; c.isTransactional() && !ValidTransactionalID(c.TransactionalID) {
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

// Begin returns steps whose entries each hold about s.ItemRows offsets, of one group or of several. Most requests take one entry.
func (r *CommitOffsetsRequest) Begin(s Settings) Steps {
	items, commitOf := splitCommits(r.Commits, s.ItemRows)
	return &sharedEntrySteps[OffsetCommit, *CommittedOffsets]{
		items: items, budget: s.ItemRows, weigh: (*OffsetCommit).weight,
		decide:  previewOffsetCommit,
		command: func(items []OffsetCommit) Command { return &commitOffsets{items} },
		respond: func(parts []*CommittedOffsets) any {
			// Put the parts of each split commit together again.
			response := &CommitOffsetsResponse{Commits: make([]CommittedOffsets, len(r.Commits))}
			for i, part := range parts {
				a := &response.Commits[commitOf[i]]
				if a.Error != "" && a.Error != None {
					continue
				}
				a.GroupID = part.GroupID
				a.Error = part.Error
				a.Errors = append(a.Errors, part.Errors...)
				// An error of any part fails the whole commit, for example if another broker claimed the group after the first part.
				if a.Error != None {
					a.Errors = nil
				}
			}
			return response
		},
	}
}

// isTransactional reports whether the commit uses any field of transactions.
func (c *OffsetCommit) isTransactional() bool {
	return c.TransactionalID != "" || c.ProducerID != 0 || c.ProducerEpoch != 0 || c.AddsGroup || c.hasNumber()
}

// hasNumber reports whether the commit uses the fields that name a transaction number.
func (c *OffsetCommit) hasNumber() bool { return c.ChecksNumber || c.TransactionNumber != 0 }

// splitCommits splits commits that are too large for one entry into parts that weigh about rows. commitOf[i] is the index of the
// commit to which parts[i] belongs.
func splitCommits(commits []OffsetCommit, rows int64) (parts []OffsetCommit, commitOf []int) {
	parts = make([]OffsetCommit, 0, len(commits))
	commitOf = make([]int, 0, len(commits))
	for i := range commits {
		part := commits[i]
		begin := 0
		weight := int64(0)
		for n := range commits[i].Offsets {
			if n > begin && weight >= rows {
				part.Offsets = commits[i].Offsets[begin:n]
				parts = append(parts, part)
				commitOf = append(commitOf, i)
				begin = n
				weight = 0
			}
			weight += commits[i].Offsets[n].weight()
		}
		part.Offsets = commits[i].Offsets[begin:]
		parts = append(parts, part)
		commitOf = append(commitOf, i)
	}
	return parts, commitOf
}

// weight returns what the offset counts in the budget of an entry: one row, and more for long metadata.
func (o *CommittedOffset) weight() int64 { return 1 + textWeight(o.Metadata) }

// weight returns what the commit and all of its offsets count in the budget of an entry.
func (c *OffsetCommit) weight() int64 {
	weight := 1 + textWeight(c.GroupID) + textWeight(c.TransactionalID)
	for i := range c.Offsets {
		weight += c.Offsets[i].weight()
	}
	return weight
}

// commitOffsets is the log command of commit-offsets.
type commitOffsets struct{ commits []OffsetCommit }

func (*commitOffsets) Op() string { return "commit-offsets" }

func (c *commitOffsets) fields() []any { return []any{&c.commits} }

// Apply writes at most one row for each offset of the command.
func (c *commitOffsets) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	return mapItems(c.commits, func(commit *OffsetCommit) (*CommittedOffsets, error) {
		response, _, err := commit.execute(&tx.ReadTx, tx, nowMs)
		return response, err
	})
}

// previewOffsetCommit returns the response that an offset commit would get, by reading only. The decision has a write if the commit
// would change any row.
func previewOffsetCommit(tx *store.ReadTx, c *OffsetCommit, nowMs int64) (decision[*CommittedOffsets], error) {
	response, changes, err := c.execute(tx, nil, nowMs)
	d := decision[*CommittedOffsets]{result: response}
	if changes {
		// sharedEntrySteps only tests this for nil. The real writes are done by commitOffsets.Apply.
		d.write = func(*store.WriteTx) error { return nil }
	}
	return d, err
}

// execute processes the offsets of the commit in order, and writes them to writeTx. If writeTx is nil it is a dry run: it stops
// at the first offset that it would write, and returns changes as true.
func (c *OffsetCommit) execute(
	tx *store.ReadTx, writeTx *store.WriteTx, nowMs int64,
) (response *CommittedOffsets, changes bool, err error) {
	g, code, err := groupAt(tx, c.GroupID, c.GroupEpoch)
	if code == None && g.Share {
		code = GroupIDNotFound
	}
	response = &CommittedOffsets{GroupID: c.GroupID, Error: code}
	if err != nil || code != None {
		return response, false, err
	}
	if c.isTransactional() {
		return c.executeInTransaction(tx, writeTx, g.ID, nowMs)
	}
	response.Errors = make([]Code, len(c.Offsets))
	for i := range c.Offsets {
		o := &c.Offsets[i]
		k := store.LogKey{Topic: o.TopicID, Partition: o.Partition}
		known, mustWrite, err := c.decideOffset(tx, g.ID, k, o)
		response.Errors[i] = None
		switch {
		case err != nil:
			return nil, false, err
		case !known:
			response.Errors[i] = UnknownTopicID
		case mustWrite && writeTx == nil:
			return response, true, nil
		case mustWrite:
			if err := putOffset(writeTx, g.ID, k, c.newRow(o, nowMs)); err != nil {
				return nil, false, err
			}
		}
	}
	return response, false, nil
}

// newRow returns the row for an offset. It records the group epoch and the sequence, which order it against other commits.
func (c *OffsetCommit) newRow(o *CommittedOffset, nowMs int64) store.GroupOffset {
	return store.GroupOffset{
		Offset: o.Offset, LeaderEpoch: o.LeaderEpoch, Metadata: o.Metadata,
		CommittedAt: nowMs, GroupEpoch: c.GroupEpoch, Sequence: c.Sequence,
	}
}

// decideOffset reports whether the partition exists, and whether the offset must be written. It must not be if a later commit of
// the same group epoch has written the row, and need not be if this commit already has.
func (c *OffsetCommit) decideOffset(tx *store.ReadTx, group uint64, k store.LogKey, o *CommittedOffset) (known, mustWrite bool, err error) {
	if known, err = hasPartition(tx, k); err != nil || !known {
		return false, false, err
	}
	row, ok, err := tx.GroupOffset(group, k)
	if err != nil || !ok || row.GroupEpoch != c.GroupEpoch || row.Sequence != c.Sequence {
		// A row from another group epoch is always older, since the caller has checked that this commit has the current one.
		return true, !ok || row.GroupEpoch != c.GroupEpoch || row.Sequence < c.Sequence, err
	}
	return true, row.Offset != o.Offset || row.LeaderEpoch != o.LeaderEpoch || row.Metadata != o.Metadata, nil
}

// hasPartition reports whether k is a partition of a live topic. That has a log or, if it is classic, a registration.
func hasPartition(tx *store.ReadTx, k store.LogKey) (bool, error) {
	_, ok, err := tx.LiveLog(k)
	if err == nil && !ok {
		_, ok, err = tx.Registration(k)
	}
	return ok, err
}
