package erase

import (
	"context"
	"sync"

	"github.com/cpnode/cpnode/internal/kafka/datum"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/tables/internal/columns"
	"github.com/cpnode/cpnode/tables/internal/datafile"
	"github.com/cpnode/cpnode/tables/internal/iceberg"
	"github.com/cpnode/cpnode/tables/internal/rowkey"
)

// A row of an upsert table results from all records of its key, and not all of them contain the erased value: an earlier record may have
// another value, and a later record may have inherited the value. So the topic remembers the keys of the rows that an erasure by column
// removes.

// erasedKeys collects the digests of the keys of the matching current rows.
type erasedKeys struct {
	mu      sync.Mutex
	digests ops.Bytes
}

// CollectKeys makes a search by column in an upsert table record the keys that ErasedKeys returns.
func (s *Search) CollectKeys() {
	if s.schema.IsKeyed && s.isByColumn() {
		s.keys = &erasedKeys{}
	}
}

// ErasedKeys returns the digests of the keys of the current rows that the search has found, up to ops.MaxErasedKeys.
func (s *Search) ErasedKeys() ops.Bytes {
	if s.keys == nil {
		return nil
	}
	return s.keys.digests
}

// collectKeys records the keys of the rows of a file that match and are not deleted.
func (s *Search) collectKeys(ctx context.Context, folder *iceberg.Folder, file *iceberg.DataFile, rows, deleted *datafile.Positions) error {
	isKey := map[int]bool{s.keyID: true}
	for _, c := range s.schema.Find("_kafka.decoded_key") {
		for _, leaf := range c.Leaves() {
			isKey[leaf.ID] = true
		}
	}
	selected := s.schema.Root.Select(func(c *columns.Column) bool { return isKey[c.ID] })
	return folder.Scan(ctx, file, selected, datafile.Selection{Only: rows}, func(row *iceberg.Row) error {
		if deleted.Has(row.Position) {
			return nil
		}
		kafka := row.Type.Fields[0].Type
		for i, v := range row.Value.Items[0].Items {
			if v.Present {
				s.keys.add(DigestOf(s.table, textOfKey(kafka.Fields[i].Type, &v)))
			}
		}
		return nil
	})
}

// textOfKey returns the most specific of the texts by which Search.match recognizes a raw or a decoded key.
func textOfKey(t *datum.Type, v *datum.Value) []byte {
	switch t.Kind {
	case datum.Struct:
		return rowkey.WithNames(t, v)
	case datum.Binary, datum.JSON:
		return rowkey.JSONWithNames(v.Bytes)
	}
	return rowkey.Of(t, v)
}

func (k *erasedKeys) add(digest Digest) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.digests) < ops.MaxErasedKeys*digestBytes {
		k.digests = append(k.digests, digest[:]...)
	}
}
