package tables

import (
	"context"
	"errors"
	"fmt"

	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/tables/internal/columns"
	"github.com/cpnode/cpnode/tables/internal/iceberg"
)

// runLoad loads the table's Iceberg metadata. After a failure, runLoad reports the error, and pauses loading with a backoff.
func (f *follower) runLoad(ctx context.Context, v *view) {
	err := f.load(ctx, v.DescribeTableResponse)
	if err == nil {
		return
	}
	f.setUnreadable(err)
	f.reportOutcome(ctx, v.DescribeTableResponse, f.addRemedy(v.DescribeTableResponse, err))
	f.pause(loading, retries.Delay(f.failed))
}

// current reads the table's description with a linearizable read, and loads the matching metadata into f.table. If the table is new, or the
// table's location is in another store, current first checks that all nodes and brokers have the same table.store.url. The next commit sets
// the location to this broker's store, so without the check a misconfigured broker would create or move the table there.
func (f *follower) current(ctx context.Context) (*ops.DescribeTableResponse, error) {
	t, err := f.Plane.DescribeTable(ctx, &ops.DescribeTableRequest{TableID: f.id})
	switch {
	case err != nil:
		return nil, err
	case isGone(t):
		return nil, errTableChanged
	}
	if t.Location != f.folder.URL {
		if err := f.CheckStore(ctx); err != nil {
			return nil, err
		}
	}
	return t, f.load(ctx, t)
}

// load reads the metadata that t refers to into f.table, unless that version is already loaded. A table without a commit starts empty.
func (f *follower) load(ctx context.Context, t *ops.DescribeTableResponse) error {
	if t.Metadata == "" {
		f.setLoaded(iceberg.NewTable(f.id.String(), formatVersionOf(&t.TableInfo), firstSchema(t)))
		return nil
	}
	if f.state == loaded && f.table.Path == t.Metadata {
		return nil
	}
	table, err := f.folder.Load(ctx, t.Metadata)
	if err != nil {
		return explainLoad(f.folder, &t.TableInfo, f.confirmDamage(ctx, t, err))
	}
	f.setLoaded(table)
	return nil
}

func formatVersionOf(t *ops.TableInfo) iceberg.FormatVersion {
	if topicconfig.TableFormatVersion.Of(t.Config) == topicconfig.IcebergV3 {
		return iceberg.V3
	}
	return iceberg.V2
}

// firstSchema returns the schema of a new table, which depends on the table's mode.
func firstSchema(t *ops.DescribeTableResponse) *columns.Schema {
	schema := columns.New()
	if isKeyed(&t.TableInfo) {
		schema = columns.NewKeyed()
	}
	return schema.ForTopic(t.TopicName).Revised()
}

// confirmDamage checks an error from reading the files of t. A file counts as missing or corrupt only if t is still the current version.
// Otherwise confirmDamage returns errTableChanged: while this broker was stalled, another broker may have replaced the file, and the leader
// may have deleted the file.
func (f *follower) confirmDamage(ctx context.Context, t *ops.DescribeTableResponse, failure error) error {
	if !isDamage(failure) {
		return failure
	}
	current, err := f.Plane.DescribeTable(ctx, &ops.DescribeTableRequest{TableID: f.id})
	switch {
	case err != nil:
		return err
	case current.Version != t.Version:
		return errTableChanged
	}
	return failure
}

var errOtherLocation = errors.New("give all nodes and brokers the same table.store.url, or copy the table's directory there")

// explainLoad adds the likely cause to an error from reading a table's metadata, if this process uses a different table location.
func explainLoad(folder *iceberg.Folder, t *ops.TableInfo, err error) error {
	if t.Location != folder.URL {
		return fmt.Errorf("the table is at %s, but this process looks at %s: %w: %w", t.Location, folder.URL, errOtherLocation, err)
	}
	return err
}
