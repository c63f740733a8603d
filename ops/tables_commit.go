package ops

import (
	"fmt"

	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/store"
)

// CommitTableRequest makes a new metadata file the current metadata file of an Iceberg table, and advances the table's offsets,
// in one entry. It returns `INVALID_UPDATE_VERSION` and changes nothing unless the table is still at `version`, and each range
// begins at the table's offset, or above it if the offsets in between were deleted. A paused or dropped table accepts no commit
// that moves offsets.
//
// With `rewinds` the table discards the ranges, so that they are converted again after a loss of files. Each range must end at
// the table's offset, and the log must still have all its records.
type CommitTableRequest struct {
	TableID     store.TableID     `json:"table_id"`
	Version     int64             `json:"version" min:"0" doc:"The version on which the commit is based."`
	Location    string            `json:"location" maxlen:"2048" doc:"The URL of the table's directory."`
	Metadata    string            `json:"metadata" maxlen:"256" doc:"The path of the metadata file within the table's directory."`
	Writer      string            `json:"writer" maxlen:"256" doc:"The name of the broker."`
	Totals      store.TableTotals `json:"totals"`
	Ranges      []TableRange      `json:"ranges" default:"[]" doc:"The offsets that the commit adds, by ascending partition."`
	DropsBefore int64             `json:"drops_before" default:"0" doc:"Unix ms before which the commit drops rows by retention; 0 = none."`
	Rewinds     bool              `json:"rewinds,omitzero" default:"false" doc:"The commit removes the ranges instead of adding them."`
	Rewritten   int64             `json:"rewritten,omitzero" min:"0" default:"0" doc:"The number of rewrite requests that this version has completed."`
	Erased      int64             `json:"erased,omitzero" min:"0" default:"0" doc:"The number of erasures that this version has completed. Never decreases."`
	Missed      store.TableMissed `json:"missed,omitzero" default:"" doc:"The rows that are missing or incomplete."`
	ErasedKeys  Bytes             `json:"erased_keys,omitzero" default:"" doc:"From feature level 13: the digests of the keys whose rows an erasure removes from an upsert table."`
}

// MaxErasedKeys bounds the digests in CommitTableRequest.ErasedKeys.
const MaxErasedKeys = maxWaitingDigests

// maxMissedFields bounds a part of the table's row.
const maxMissedFields = 32

// TableRange is the offsets [From, To) of a partition.
type TableRange struct {
	Partition int32 `json:"partition" min:"0"`
	From      int64 `json:"from" min:"0"`
	To        int64 `json:"to" min:"0"`
}

// Validate checks that the commit names a file, and that its ranges are in order.
func (r *CommitTableRequest) Validate(lim Limits) error {
	if r.Location == "" || r.Metadata == "" {
		return invalid("metadata", "is required, and so is location")
	}
	for i, added := range r.Ranges {
		if added.From > added.To || (i > 0 && added.Partition <= r.Ranges[i-1].Partition) {
			return invalid(fmt.Sprintf("ranges[%d]", i), "from must not be above to, and the partitions must ascend")
		}
	}
	if (r.Missed.Rows == 0) != (len(r.Missed.Fields) == 0) {
		return invalid("missed", "must have both rows and fields, or neither")
	}
	if len(r.ErasedKeys)%tableDigestBytes != 0 || len(r.ErasedKeys) > MaxErasedKeys*tableDigestBytes {
		return invalid("erased_keys", "must have up to %d digests of %d bytes", MaxErasedKeys, tableDigestBytes)
	}
	if err := atMost("missed.fields", len(r.Missed.Fields), maxMissedFields); err != nil {
		return err
	}
	return atMost("ranges", len(r.Ranges), lim.Partitions)
}

// withoutSecrets returns a copy of the request with zeros for its digests, from which short keys could be guessed: see WithoutSecrets.
func (r *CommitTableRequest) withoutSecrets() any {
	if len(r.ErasedKeys) == 0 {
		return nil
	}
	hidden := *r
	hidden.ErasedKeys = make(Bytes, tableDigestBytes)
	return &hidden
}

// Begin returns steps that log one entry, or none if the commit is rejected.
func (r *CommitTableRequest) Begin(Settings) Steps {
	logged := *r
	if len(r.ErasedKeys) == 0 {
		logged.ErasedKeys = nil // only a nil slice is omitted from the entry, and earlier releases do not know this field
	}
	return stepsForRequest(&logged)
}

// withoutAgeChecks rejects a commit that drops rows because of their age.
func (r *CommitTableRequest) withoutAgeChecks(*Settings) Write {
	if r.DropsBefore == 0 {
		return r
	}
	return noopWrite{r, &TableResult{InvalidRequest, "drops_before: the clocks cannot be trusted at the moment"}}
}

func (r *CommitTableRequest) decide(tx *store.ReadTx, nowMs int64) (tableDecision, error) {
	t, exists, err := tx.Table(r.TableID)
	if err != nil || !exists || t.PurgeAt != 0 {
		return rejectTableChange(ResourceNotFound, noSuchTable), err
	}
	if len(r.ErasedKeys) > 0 && !rulesOf(tx).remembersErasures() {
		return rejectTableChange(UnsupportedFeatureLevel, "erased_keys: requires feature level 13"), nil
	}
	if t.Version != r.Version {
		return rejectTableChange(InvalidUpdateVersion, "the table has changed since this commit was prepared"), nil
	}
	if reason, err := r.whyNotNow(tx, &t, nowMs); reason != "" || err != nil {
		return rejectTableChange(InvalidRequest, reason), err
	}
	offsets := make([]store.TableOffset, len(r.Ranges))
	for i, added := range r.Ranges {
		var fits bool
		offsets[i], fits, err = r.advance(tx, t.TopicID, added)
		if err != nil || !fits {
			return rejectTableChange(InvalidUpdateVersion, r.whyNotRange(i)), err
		}
	}
	return acceptTableChange(func(tx *store.WriteTx) error { return r.write(tx, t, offsets, nowMs) }), nil
}

func (r *CommitTableRequest) whyNotRange(i int) string {
	if r.Rewinds {
		return fmt.Sprintf("partition %d no longer has all records from offset %d on", r.Ranges[i].Partition, r.Ranges[i].From)
	}
	return fmt.Sprintf("ranges[%d] does not continue the table", i)
}

// whyNotNow returns the reason why the table, its topic or the cluster rules the commit out, or "".
func (r *CommitTableRequest) whyNotNow(tx *store.ReadTx, t *store.Table, nowMs int64) (string, error) {
	lineage, err := tx.Lineage()
	if err != nil || !OwnsTables(lineage) {
		return "the cluster does not own its object store prefix; run cpnode archive claim", err
	}
	state, _, err := tableState(tx, t)
	if len(r.Ranges) > 0 && state != TableActive {
		return "the table is " + state, err
	}
	if r.Erased < t.Erased || r.Erased > t.Erased+int64(len(t.Erasures)) {
		return "erased: a commit cannot undo an erasure, or complete an erasure that was not requested", err
	}
	retention := topicconfig.TableRetentionMs.Of(t.Config)
	if r.DropsBefore != 0 && (retention < 0 || r.DropsBefore > nowMs-retention) {
		return "drops_before: table.retention.ms keeps those rows", err
	}
	return "", err
}

// OwnsTables reports whether a cluster may write and delete the files of its tables.
func OwnsTables(l store.Lineage) bool {
	return NotOwner(l) == nil && !l.Unclaimed() && l.Archive != store.ArchiveRestored
}

// advance returns a partition's offset after the commit, and whether the range continues the table within the committed records.
func (r *CommitTableRequest) advance(tx *store.ReadTx, topic store.TopicID, added TableRange) (store.TableOffset, bool, error) {
	offset, err := tx.TableOffset(r.TableID, added.Partition)
	if err != nil {
		return offset, false, err
	}
	l, exists, err := tx.Log(store.LogKey{Topic: topic, Partition: added.Partition}) // the topic of an active table may be in the trash
	if r.Rewinds {
		wholeFrom := max(l.LogStartOffset, l.CleanEnd(), l.Compaction().Pass.End, offset.GapTo)
		fits := exists && added.To == offset.Next && added.From >= wholeFrom
		offset.Next = added.From
		offset.PendingSince = 0
		return offset, fits, err
	}
	continues := added.From >= offset.Next && added.From <= max(offset.Next, l.LogStartOffset)
	offset = withGap(offset, added.From, offsetGapsOf(tx, &l))
	offset.Next = added.To
	return offset, exists && continues && added.To <= max(l.LastStableOffset(), l.LogStartOffset), err
}

func (r *CommitTableRequest) write(tx *store.WriteTx, t store.Table, offsets []store.TableOffset, nowMs int64) error {
	for i, added := range r.Ranges {
		if err := tx.PutTableOffset(r.TableID, added.Partition, offsets[i]); err != nil {
			return err
		}
	}
	if err := rememberErasedKeys(tx, r.TableID, &t, r.ErasedKeys, nowMs); err != nil {
		return err
	}
	t.Version++
	t.Location = r.Location
	t.Metadata = r.Metadata
	t.Writer = r.Writer
	t.Totals = r.Totals
	t.Missed = r.Missed
	t.Rewritten = r.Rewritten
	t.Erasures = t.Erasures[r.Erased-t.Erased:]
	t.Erased = r.Erased
	t.CommittedAt = nowMs
	if t.Glue.Name != "" && t.Glue.BehindSince == 0 {
		t.Glue.BehindSince = nowMs
	}
	if t.Mark.Version == 0 || r.Rewinds { // the rewound table may need files that the marked version did not
		t.Mark = markOf(tx, &t, nowMs)
	}
	return tx.PutTable(r.TableID, t)
}
