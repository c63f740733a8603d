package convert

import (
	"context"
	"encoding/binary"
	"errors"
	"math/bits"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/internal/kafka/datum"
	"github.com/cpnode/cpnode/tables/internal/columns"
	"github.com/cpnode/cpnode/tables/internal/datafile"
	"github.com/cpnode/cpnode/tables/internal/iceberg"
)

// scans is how many files a round searches concurrently.
const scans = 4

// keyedFile is a data file of an upsert table during a round.
type keyedFile struct {
	iceberg.Entry
	deleted *datafile.Positions // loaded when the search finds the first candidate row
	// inheritors maps the position of a replaced row to the record that inherits fields from that row.
	inheritors map[int64]int32
}

func (f *keyedFile) liveRows() int64 {
	if f.deleted == nil {
		return f.LiveRows()
	}
	return f.File.Rows - f.deleted.Len()
}

// findReplaced returns all data files of the table, and marks in each file the rows that the round replaces, deletes or truncates. A file
// is searched again, with timestamps and offsets, if partitions alone cannot show which version of a key is newer. With a truncate event in
// the round, the first search already reads them.
func (u *upserts) findReplaced(ctx context.Context) ([]*keyedFile, error) {
	entries, err := u.Folder.ReadFiles(ctx, u.Base)
	if err != nil {
		return nil, err
	}
	rows := u.candidates()
	var files []*keyedFile
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(scans)
	for _, e := range entries {
		f := &keyedFile{Entry: e, inheritors: map[int64]int32{}}
		files = append(files, f)
		group.Go(func() error {
			err := u.search(ctx, f, rows, u.truncates)
			if errors.Is(err, errNeedsMoments) {
				return u.search(ctx, f, rows, true)
			}
			return err
		})
	}
	return files, group.Wait()
}

// candidates selects the stored rows that the round may delete: all rows after a truncate event, and otherwise the rows with the round's
// keys. Nearly all stored rows have other keys. A bitmap filter rejects most such rows before the map lookup, because the bitmap fits into
// the CPU cache and the map does not.
func (u *upserts) candidates() datafile.Selection {
	if u.truncates {
		return datafile.Selection{}
	}
	const bitsPerKey = 16
	mask := uint32(1)<<bits.Len(uint(bitsPerKey*len(u.newest))) - 1
	bitOf := func(hash []byte) int64 { return int64(binary.LittleEndian.Uint32(hash) & mask) }
	var bitmap datafile.Positions
	for hash := range u.newest {
		bitmap.Add(bitOf(hash[:]))
	}
	isChanged := func(hash []byte) bool {
		if len(hash) != len(keyHash{}) || !bitmap.Has(bitOf(hash)) {
			return false
		}
		_, found := u.newest[keyHash(hash)]
		return found
	}
	return datafile.Selection{ColumnID: u.Schema.Root.Children[columns.Kafka].Children[columns.KeyHash].ID, Accepts: isChanged}
}

// errNeedsMoments aborts a search that has found a key's row from another partition. Offsets cannot show which record is newer, so the
// search must be repeated with timestamps and positions.
var errNeedsMoments = errors.New("a key has moved")

// search scans a file's key hashes, and marks the rows that the round replaces or truncates as deleted. withMoments also reads the columns
// that order records across partitions. Concurrent searches never modify the same change, because a key has only one live row.
func (u *upserts) search(ctx context.Context, f *keyedFile, rows datafile.Selection, withMoments bool) error {
	fields := []int{columns.Partition, columns.KeyHash}
	if withMoments {
		fields = []int{columns.Partition, columns.Offset, columns.KeyHash, columns.SourcePosition}
	}
	kafka := u.Schema.Root.Children[columns.Kafka].Children
	selected := u.Schema.Root.Select(func(c *columns.Column) bool {
		isTime := withMoments && c.ID == columns.TimestampID
		return isTime || slices.ContainsFunc(fields, func(field int) bool { return kafka[field] == c })
	})
	return u.Folder.Scan(ctx, &f.File, selected, rows, func(row *iceberg.Row) (err error) {
		hash, stored := identityOf(&row.Value, withMoments)
		i, isChanged := u.newestOf(hash)
		isTruncated := withMoments && u.isTruncated(&stored)
		if !isChanged && !isTruncated {
			return nil
		}
		if f.deleted == nil {
			f.deleted, err = u.Folder.ReadDeletes(ctx, &f.Entry)
		}
		switch {
		case err != nil || f.deleted.Has(row.Position):
			return err
		// The next two cases delete the row: the row precedes a truncate event, or has a newer record in the same partition.
		case isTruncated:
		case stored.Partition == u.rows[i].partition && !u.changes[i].isRepeated:
		case !withMoments:
			return errNeedsMoments
		case u.changes[i].isRepeated:
			// A reread record, which an earlier round has applied, may replace only the row written for the same offset.
			if stored.Partition != u.rows[i].partition || stored.Offset != u.rows[i].offset {
				return nil
			}
			u.changes[i].isStale = false
		case !stored.Precedes(u.momentOf(i)):
			// The stored row is from another partition and is newer than the record, so the row stays.
			u.changes[i].isStale = true
			return nil
		}
		f.deleted.Add(row.Position)
		if !isTruncated && u.changes[i].hasPlaceholders {
			f.inheritors[row.Position] = i
		}
		return nil
	})
}

// identityOf returns the key hash and the moment of a row with the columns selected by search. The row's _kafka holds the partition and the
// key hash. With withMoments, _kafka holds the partition, offset, key hash and source position, and _timestamp precedes _kafka.
func identityOf(row *datum.Value, withMoments bool) (hash keyHash, m iceberg.Moment) {
	kafka := row.Items[len(row.Items)-1].Items
	m.Partition = int32(kafka[0].Int)
	if !withMoments {
		copy(hash[:], kafka[1].Bytes)
		return hash, m
	}
	copy(hash[:], kafka[2].Bytes)
	return hash, iceberg.Moment{TimestampMs: row.Items[0].Int / 1000, Position: kafka[3].Int, Partition: m.Partition, Offset: kafka[1].Int}
}

// writeDeletes writes a new delete file for each data file that has lost rows, and removes the data files without remaining rows.
// f.LiveRows is a file's row count before the round, and f.liveRows is the count after the round.
func (u *upserts) writeDeletes(ctx context.Context, files []*keyedFile, result *Result) error {
	result.listsAll = true
	for _, f := range files {
		result.deletes = result.deletes || f.liveRows() < f.LiveRows()
		if f.liveRows() == 0 {
			result.removed = append(result.removed, f.Entry)
		} else if f.liveRows() < f.LiveRows() && f.Deletes != nil {
			result.removed = append(result.removed, *f.Deletes)
		}
	}
	files = slices.DeleteFunc(files, func(f *keyedFile) bool { return f.liveRows() == 0 })
	err := inParallel(ctx, len(files), func(ctx context.Context, n int) (err error) {
		if f := files[n]; f.liveRows() < f.LiveRows() {
			f.Deletes, err = u.Folder.WriteDeletes(ctx, u.Base.FormatVersion, u.Origin, n, &f.Entry, f.deleted)
		}
		return err
	})
	for _, f := range files {
		result.kept = append(result.kept, f.Entry)
	}
	return err
}
