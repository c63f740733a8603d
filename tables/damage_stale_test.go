package tables

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/tables/internal/columns"
	"github.com/cpnode/cpnode/tables/internal/iceberg"
)

// describingPlane has one table.
type describingPlane struct {
	Plane
	table *ops.DescribeTableResponse
}

func (p *describingPlane) DescribeTable(context.Context, *ops.DescribeTableRequest, ...api.Option) (*ops.DescribeTableResponse, error) {
	return p.table, nil
}

// A process that was stalled has a version whose files are deleted.
func TestOnlyTheCurrentVersionCanBeDamaged(t *testing.T) {
	objects, err := objectstore.OpenDirectory(t.TempDir())
	require.NoError(t, err)
	defer objects.Close()
	files := Store{Objects: objects, URL: "file:///tables"}
	stale := &ops.DescribeTableResponse{Error: ops.None, Folder: "orders", Version: 1}
	folder := files.folderOf(&stale.TableInfo)
	stale.Location = folder.URL
	stale.Metadata = "metadata/" + iceberg.NewOrigin(1, time.Now(), "cluster").String() + ".metadata.json"
	change := &iceberg.Change{Origin: iceberg.NewOrigin(2, time.Now(), "cluster"), Operation: iceberg.Append, Schema: columns.New()}
	written, err := folder.Prepare(t.Context(), iceberg.NewTable(stale.TableID.String(), iceberg.V2, columns.New()), change)
	require.NoError(t, err)
	current := *stale
	current.Version = 2
	current.Metadata = written.Path

	plane := &describingPlane{table: &current}
	sweeper := &Sweeper{Plane: plane, Store: files}
	f := &follower{Converter: &Converter{Plane: plane}, folder: folder}
	damaged, err := sweeper.findDamage(t.Context(), &stale.TableInfo)
	require.NoError(t, err)
	require.Empty(t, damaged)
	require.ErrorIs(t, f.load(t.Context(), stale), errTableChanged)

	plane.table = stale
	damaged, err = sweeper.findDamage(t.Context(), &stale.TableInfo)
	require.NoError(t, err)
	require.Len(t, damaged, 1)
	require.ErrorAs(t, f.load(t.Context(), stale), new(*iceberg.Damage))
}
