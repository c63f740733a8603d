package mirror

import (
	"encoding/json"

	"github.com/cpnode/cpnode/internal/storeio/mergelayout"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

const (
	// A batch ends with the segment in which the recipes reach recipeBytes of memory. Merges beyond maxRecipeBytes are downloaded.
	recipeBytes, maxRecipeBytes = 32 << 20, 96 << 20
	// pieceBytes is the memory of a piece, without inline content.
	pieceBytes = 96
)

// piece is a row that a merge has copied into a merged object.
type piece struct {
	position, size int64 // in the merged object
	layout         mergelayout.Row
	// The row is stored in input at byte from. An inline row has no input, and inline holds the converted bytes.
	input  *store.File
	from   int64
	inline []byte
}

// recipes describes the merged objects of a batch as lists of pieces. A recipe may be incomplete: a merge takes several log entries,
// of which the last may be in a later batch, and the control plane omits or rejects the items whose rows have changed.
type recipes struct {
	pieces map[string][]piece     // by the key of the merged object, in the order of the log
	inputs map[uint64]*store.File // by file id
	bytes  int64                  // of memory
}

func newRecipes() *recipes {
	return &recipes{pieces: map[string][]piece{}, inputs: map[uint64]*store.File{}}
}

func (r *recipes) isFull() bool { return r.bytes >= recipeBytes }

// addMerge extends a merged object's recipe with the rows that one merge-batches log entry copies into the object. tx is the state before
// the entry. Each item of the entry replaces consecutive rows of one partition. addMerge stops at the first row that cannot be used for
// rebuilding.
func (r *recipes) addMerge(tx *store.ReadTx, entry []byte) error {
	request, isDecoded := decodeMerge(entry)
	if !isDecoded || !ops.IsBrokerKey(request.ObjectKey) { // other programs may lay out their objects differently
		return nil
	}
	finder := rowFinder{tx: tx}
	for _, item := range request.Batches {
		rows, err := finder.replacedBy(item)
		if err != nil {
			return err
		}
		if item.ByteOffset < 0 { // the row stays in its object
			continue
		}
		for position, row := range mergelayout.Place(item.ByteOffset, rows, func(b store.Batch) int64 { return b.ByteSize }) {
			p, isUsable, err := r.pieceOf(tx, &row, finder.log.LogStartOffset)
			if err != nil || !isUsable {
				return err
			}
			p.position = position
			r.pieces[request.ObjectKey] = append(r.pieces[request.ObjectKey], p)
			r.bytes += pieceBytes + int64(len(p.inline))
		}
	}
	return nil
}

// decodeMerge returns the request of a merge-batches entry, with only this entry's items, although a merge can span several entries.
// Package ops exposes the fields of a command only through ops.Describe, so the request is converted by way of JSON. An undecodable entry
// is reported when the scratch state applies the entry.
func decodeMerge(entry []byte) (request ops.MergeBatchesRequest, isDecoded bool) {
	decoded, err := ops.Decode(entry)
	if err != nil {
		return request, false
	}
	described, err := json.Marshal(ops.Describe(decoded.Command)["object"])
	isDecoded = err == nil && json.Unmarshal(described, &request) == nil
	return request, isDecoded
}

// pieceOf returns the piece for a row: the row's position in the input object, or the bytes of an inline row. isUsable is false if the row
// is too large, is inline and corrupt, or may have changed since the merger read the row, or if the recipes have reached their memory
// limit.
func (r *recipes) pieceOf(tx *store.ReadTx, row *store.Batch, logStartOffset int64) (p piece, isUsable bool, _ error) {
	if r.bytes >= maxRecipeBytes || row.ByteSize > maxReadBytes {
		return p, false, nil
	}
	p.size = row.ByteSize
	p.layout = mergelayout.Row{
		Offsets:       row.LastOffset - row.BaseOffset + 1,
		HasAppendTime: row.TimestampType == store.TimestampTypeLogAppend, AppendTimeMs: row.LogAppendTimestamp,
	}
	isInline, err := tx.IsInline(row)
	if err != nil {
		return p, false, err
	}
	if isInline {
		p.inline, err = tx.AppendInline(nil, row)
		return p, err == nil && p.layout.Convert(p.inline) == nil, err
	}
	p.from = row.ByteOffset
	if p.input, err = r.inputOf(tx, row.FileID); err != nil {
		return p, false, err
	}
	// Erasure, the physical removal of deleted records, moves a row that begins below the log start offset. The move changes the row's
	// bytes but not the row's ID. If the move happened after the merger had read the row, and the size stayed the same, the merged object
	// has the earlier bytes.
	mayBeErased := row.BaseOffset < logStartOffset && p.input.Reason == store.FileReasonMerge
	return p, !mayBeErased, nil
}

// inputOf returns the state's entry for a merge input, and caches the entry so that all pieces of the input share a single entry.
func (r *recipes) inputOf(tx *store.ReadTx, fileID uint64) (*store.File, error) {
	if input, isKnown := r.inputs[fileID]; isKnown {
		return input, nil
	}
	input, _, err := tx.File(fileID)
	r.inputs[fileID] = &input
	r.bytes += objectOverheadBytes
	return &input, err
}

// rowFinder finds the rows that the items of one merge-batches entry replace. An item replaces either the oldest rows of a merge level,
// or the rows that follow the previous item's rows.
type rowFinder struct {
	tx     *store.ReadTx
	key    store.LogKey
	log    store.Log
	cursor store.BatchCursor // at the last row of the previous item
}

// replacedBy returns the consecutive rows of one partition that an item of a merge replaces. The result is empty unless the state has
// exactly the item's number of rows (item.Replaced) and bytes. A difference means that the rows have changed since the merger read them, so
// they do not describe the merged object's bytes.
func (f *rowFinder) replacedBy(item ops.MergeBatch) (rows []store.Batch, _ error) {
	if isFound, err := f.seek(item); err != nil || !isFound {
		return nil, err
	}
	var size int64
	for hasRow := true; hasRow; hasRow = int64(len(rows)) < item.Replaced && f.cursor.Next() {
		rows = append(rows, *f.cursor.Batch())
		size += f.cursor.Batch().ByteSize
	}
	if int64(len(rows)) != item.Replaced || size != item.ByteSize {
		return nil, f.cursor.Err()
	}
	return rows, nil
}

// seek moves the cursor to the first row that an item of a merge replaces. The row either follows the previous item's rows, or is the
// partition's oldest row at some merge level. A row's merge level is how often the row has been merged.
func (f *rowFinder) seek(item ops.MergeBatch) (isFound bool, err error) {
	isNext := func() bool { return f.cursor.Next() && f.cursor.Batch().ID == uint64(item.FirstBatchID) }
	key := store.LogKey{Topic: item.TopicID, Partition: item.Partition}
	if key == f.key && isNext() {
		return true, nil
	}
	f.key = key
	f.cursor = store.BatchCursor{}
	var exists bool
	if f.log, exists, err = f.tx.Log(key); err != nil || !exists {
		return false, err
	}
	for level := 0; level < store.MergeLevels && f.cursor.Err() == nil; level++ {
		f.cursor = f.tx.LevelBatches(&f.log, level)
		if isNext() {
			return true, nil
		}
	}
	return false, f.cursor.Err()
}
