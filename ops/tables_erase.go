package ops

import (
	"slices"

	"github.com/cpnode/cpnode/store"
)

const (
	// tableDigestBytes is the length of a digest of a key or a value.
	tableDigestBytes = 16
	// The erasures that wait are a part of their table's row, so they are bounded.
	maxWaitingErasures, maxWaitingDigests = 100, 20_000
	maxErasedColumns, maxColumnBytes      = 8, 512
)

// EraseTableRowsRequest asks the broker of an Iceberg table to remove the rows with certain keys, or with certain values in
// some columns. The request contains only digests of the keys or values: each digest is the first 16 bytes of the SHA-256 of
// the table's id, in 16 bytes, and the value as text.
//
// The erasure gets the next number in the table's `erasures`. Its rows are gone when `erased` has reached that number, and
// their files are gone when `purged` has reached it. The request returns `POLICY_VIOLATION` if 100 erasures or 20,000 digests
// would be pending.
//
// The topic remembers the erasure until the topic has deleted the records from before the request. No later table of the topic
// gets rows for the erased records. The topic's dropped tables leave the trash, so that they cannot be restored with the erased rows.
type EraseTableRowsRequest struct {
	TableID store.TableID `json:"table_id"`
	Columns []string      `json:"columns" default:"[]" doc:"Paths such as after.email; empty = the digests are of record keys."`
	Digests Bytes         `json:"digests" doc:"The digests, concatenated."`
}

// Validate requires whole digests.
func (r *EraseTableRowsRequest) Validate(Limits) error {
	if len(r.Digests) == 0 || len(r.Digests)%tableDigestBytes != 0 {
		return invalid("digests", "must have one or more digests of %d bytes", tableDigestBytes)
	}
	if slices.ContainsFunc(r.Columns, func(path string) bool { return path == "" || len(path) > maxColumnBytes }) {
		return invalid("columns", "each must have 1 to %d bytes", maxColumnBytes)
	}
	if err := atMost("columns", len(r.Columns), maxErasedColumns); err != nil {
		return err
	}
	return atMost("digests", len(r.Digests)/tableDigestBytes, maxWaitingDigests)
}

// withoutSecrets returns a copy of the request with zeros for its digests, from which short values could be guessed: see WithoutSecrets.
func (r *EraseTableRowsRequest) withoutSecrets() any {
	return &EraseTableRowsRequest{r.TableID, r.Columns, make(Bytes, min(len(r.Digests), tableDigestBytes))}
}

// Begin returns steps that log one entry, or none if the request is rejected.
func (r *EraseTableRowsRequest) Begin(Settings) Steps { return stepsForRequest(r) }

func (r *EraseTableRowsRequest) decide(tx *store.ReadTx, nowMs int64) (tableDecision, error) {
	t, exists, err := tx.Table(r.TableID)
	if err != nil || !exists || t.PurgeAt != 0 {
		return rejectTableChange(ResourceNotFound, noSuchTable), err
	}
	ends, err := endsOfTable(tx, &t)
	if err != nil {
		return tableDecision{}, err
	}
	t.Erasures = append(t.Erasures, store.TableErasure{RequestedAt: nowMs, Columns: r.Columns, Digests: string(r.Digests), Ends: ends})
	var digests int
	for _, e := range t.Erasures {
		digests += len(e.Digests) / tableDigestBytes
	}
	if len(t.Erasures) > maxWaitingErasures || digests > maxWaitingDigests {
		return rejectTableChange(PolicyViolation, "the table has too many pending erasures; retry when they have completed"), nil
	}
	if displaces, err := displacesNeededDigests(tx, r.TableID, &t); displaces || err != nil {
		return rejectTableChange(InvalidRequest, "the topic cannot remember more erasures of records that its table has not read; "+
			"resume the table and let it catch up, or delete those records"), err
	}
	return acceptTableChange(func(tx *store.WriteTx) error {
		if err := tx.PutTable(r.TableID, t); err != nil || !rulesOf(&tx.ReadTx).remembersErasures() {
			return err
		}
		if err := releaseDroppedTables(tx, t.TopicID, nowMs); err != nil {
			return err
		}
		return rememberErasure(tx, r.TableID, &t, len(t.Erasures)-1)
	}), nil
}

// releaseDroppedTables takes the dropped tables of a topic out of the trash, because they may have the rows of an erasure. The erasure
// cannot be repeated in those tables: its digests are salted with one table's id, and its paths refer to that table's columns.
func releaseDroppedTables(tx *store.WriteTx, topic store.TopicID, nowMs int64) error {
	var dropped []tableRow
	err := tx.Tables(store.TableID{}, func(id store.TableID, t *store.Table) (bool, error) { // maxTables bounds the scan
		if t.TopicID == topic && t.PurgeAt != 0 && !t.Purging() {
			dropped = append(dropped, tableRow{id, *t})
		}
		return true, nil
	})
	if err != nil {
		return err
	}
	return each(dropped, func(t tableRow) error {
		t.PurgeAt = min(t.PurgeAt, max(nowMs, 1))
		t.Mark = purgeMark(tx, nowMs)
		return tx.PutTable(t.id, t.Table)
	})
}

// endsOfTable returns the high watermarks of a table's topic, which has a bounded number of partitions.
func endsOfTable(tx *store.ReadTx, t *store.Table) (ends []int64, _ error) {
	topic, exists, err := tx.Topic(t.TopicID)
	canReturn := topic.InTrash() && rulesOf(tx).remembersErasures()
	if err != nil || !exists || (topic.Deleted && !canReturn) {
		return nil, err
	}
	err = tx.LogsOfTopic(t.TopicID, -1, func(_ store.LogKey, l *store.Log) (bool, error) {
		ends = append(ends, l.HighWatermark)
		return true, nil
	})
	return ends, err
}

// GetTableErasuresRequest returns the erasures that are pending on the broker of an Iceberg table.
type GetTableErasuresRequest struct {
	TableID    store.TableID `json:"table_id"`
	Remembered bool          `json:"remembered,omitzero" default:"false" doc:"Also return the topic's erasures that cover records which the table has not converted."`
}

// GetTableErasuresResponse has them oldest first.
type GetTableErasuresResponse struct {
	Error    Code           `json:"error"`
	Erasures []TableErasure `json:"erasures"`

	Remembered []RememberedErasure `json:"remembered,omitzero" doc:"Only with remembered: oldest first, including pending erasures."`
}

// TableErasure is a request of erase-table-rows.
type TableErasure struct {
	Number      int64    `json:"number"`
	RequestedAt int64    `json:"requested_at" doc:"Unix ms."`
	Columns     []string `json:"columns"`
	Digests     Bytes    `json:"digests"`
	Ends        []int64  `json:"ends,omitzero" default:"[]" doc:"By partition, the first offset that the erasure does not affect; absent = it affects all offsets."`
}

// Validate accepts any request.
func (*GetTableErasuresRequest) Validate(Limits) error { return nil }

// Query reads the row of the table, and at most maxRememberedBytes of erasures.
func (r *GetTableErasuresRequest) Query(tx *store.ReadTx, _ Limits) (any, error) {
	response := &GetTableErasuresResponse{Error: None, Erasures: []TableErasure{}}
	t, exists, err := tx.Table(r.TableID)
	if !exists {
		response.Error = ResourceNotFound
	}
	for i, e := range t.Erasures {
		response.Erasures = append(response.Erasures, listedErasure(t.Erased+1+int64(i), &e))
	}
	if err == nil && exists && r.Remembered {
		response.Remembered, err = erasuresAhead(tx, r.TableID, t.TopicID)
	}
	return response, err
}

func listedErasure(number int64, e *store.TableErasure) TableErasure {
	return TableErasure{number, e.RequestedAt, append([]string{}, e.Columns...), Bytes(e.Digests), e.Ends}
}
