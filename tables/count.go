package tables

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/tables/internal/erase"
	"github.com/cpnode/cpnode/tables/internal/iceberg"
	"github.com/cpnode/cpnode/tables/internal/rowkey"
)

// maxCounting is the time after which a count returns what it has.
const maxCounting = 3 * time.Second

// Digests returns those of keys or values for an ops.EraseTableRowsRequest. A key with several fields is given as a JSON object.
func Digests(table store.TableID, values []string) (digests []byte) {
	for _, value := range values {
		digest := erase.DigestOf(table, []byte(value))
		digests = append(digests, digest[:]...)
		if other := storedSpelling(value); other != value {
			digest = erase.DigestOf(table, []byte(other))
			digests = append(digests, digest[:]...)
		}
	}
	return digests
}

// storedSpelling returns the text under which a search knows a JSON object or an instant. Any other value is its own.
func storedSpelling(value string) string {
	if strings.HasPrefix(value, "{") {
		return string(rowkey.JSONWithNames([]byte(value)))
	}
	if instant, err := time.Parse(time.RFC3339Nano, value); err == nil {
		return instant.UTC().Format(time.RFC3339Nano)
	}
	return value
}

// RowCount is what an erasure would find in a part of a table.
type RowCount struct {
	// Columns are the paths under which the erasure must be asked for, so that it finds its columns also after a rewrite.
	Columns []string
	// Rows would be erased. Unsearched rows have the sought key or value, if at all, only in bytes that are not decoded.
	Rows, Unsearched int64
	// Next continues the count. It is empty at the end of the table.
	Next string
}

// CountRows counts the rows that a request would erase, for a few seconds. after is empty, or an earlier result's Next. A mistake in
// the request is an *ops.Error.
func (s Store) CountRows(ctx context.Context, t *ops.TableInfo, r *ops.EraseTableRowsRequest, after string) (*RowCount, error) {
	at, err := parseCountCursor(after, t.Metadata)
	if err != nil {
		return nil, err
	}
	folder := s.folderOf(t)
	table, err := folder.Load(ctx, at.metadata)
	if err != nil {
		return nil, explainLoad(folder, t, err)
	}
	c := counter{folder: folder, until: time.Now().Add(maxCounting)}
	for _, path := range r.Columns {
		lasting := table.Schema().LastingPath(path)
		if lasting == "" {
			return nil, ops.Errorf(ops.InvalidRequest, "columns: the table has no column %.200q; cpnode table describe lists them", path)
		}
		c.Columns = append(c.Columns, lasting)
	}
	c.search = erase.NewSearch(t.TableID, table.Schema(), []ops.TableErasure{{Columns: r.Columns, Digests: r.Digests}})
	if len(r.Columns) > 0 {
		c.search.CountUnsearched()
	} else {
		c.search.CountUndecodedKeys()
	}
	return &c.RowCount, c.count(ctx, table, at)
}

// countCursor is a file in a version of a table, so that a count sees each row once while files are merged.
type countCursor struct {
	metadata string
	files    int // that are counted
}

func parseCountCursor(text, current string) (countCursor, error) {
	if text == "" {
		return countCursor{metadata: current}, nil
	}
	number, name, _ := strings.Cut(text, ",")
	files, err := strconv.Atoi(number)
	if _, isOwn := iceberg.OriginOf(name); !isOwn || strings.Contains(name, "/") || err != nil || files < 0 {
		return countCursor{}, ops.Errorf(ops.InvalidRequest, "after: it must be the next of an earlier response")
	}
	return countCursor{"metadata/" + name, files}, nil
}

func (c countCursor) String() string {
	return fmt.Sprintf("%d,%s", c.files, strings.TrimPrefix(c.metadata, "metadata/"))
}

type counter struct {
	RowCount
	folder *iceberg.Folder
	search *erase.Search
	until  time.Time
}

func (c *counter) count(ctx context.Context, table *iceberg.Table, at countCursor) error {
	errPaused := errors.New("paused")
	from := at.files
	err := c.folder.EachFile(ctx, table, from, func(e *iceberg.Entry) error {
		if at.files > from && time.Now().After(c.until) {
			return errPaused
		}
		at.files++
		return c.countFile(ctx, e)
	})
	if errors.Is(err, errPaused) {
		c.Next = at.String()
		return nil
	}
	return err
}

func (c *counter) countFile(ctx context.Context, e *iceberg.Entry) error {
	found, err := c.search.Find(ctx, c.folder, &e.File)
	if err != nil || found.Rows.Len()+found.Unsearched.Len() == 0 {
		return err
	}
	deleted, err := c.folder.ReadDeletes(ctx, e)
	if err != nil {
		return err
	}
	c.Rows += found.Rows.CountWithout(deleted)
	c.Unsearched += found.Unsearched.CountWithout(deleted)
	return nil
}
