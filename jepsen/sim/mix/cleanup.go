package mix

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/jepsen/compaction/verify"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/tables"
	"github.com/cpnode/cpnode/test/framework/must"
)

// awaitCleanup waits until retention and compaction have nothing left to do in the shared topics.
func (a *actor) awaitCleanup(ctx context.Context) {
	for _, p := range partitionsOf(a.shared...) {
		if p.Retention > 0 {
			insist(ctx, "retention", func(ctx context.Context) {
				start := a.listStart(ctx, p)
				end := a.listEnd(ctx, p, false)
				must.Hold(start == end, "%s still has the offsets %d to %d", p, start, end)
			})
			a.observer.Reach(expiredLog)
		}
		if p.Compacted {
			a.scanUntil(ctx, "compaction", p, false, func(ctx context.Context, read verify.Read) {
				read.Phase = verify.Converged
				end := a.listEnd(ctx, p, false)
				must.Hold(read.Next >= end && a.ledger.isCompacted(read), "%s: %s", verify.NotCompacted, p)
				a.ledger.addRead(p, read)
			})
			a.observer.Reach(compactedLog)
		}
		// By now the records have been merged, and the objects that they were written to may be gone.
		a.readWhole(ctx, p, true, verify.Final)
	}
}

// DeleteAll deletes every topic and table, and waits until the state and the bucket have nothing of them. With orphans, that includes the
// objects whose commit has never come. It returns the keys of the objects that had to go.
func (m *Mix) DeleteAll(ctx context.Context, site Site, orphans bool) (keys []string) {
	a := m.newGeneration(ctx, site).newActor("the deletion of everything")
	defer m.Stop()
	defer a.close()
	committed := map[string]bool{}
	insist(ctx, "the deletion of all topics", func(ctx context.Context) {
		a.listFiles(ctx, committed)
		a.deleteTopics(ctx)
	})
	insist(ctx, "the state to be empty", func(context.Context) { must.Do(site.View(holdsNothing)) })
	insist(ctx, "the bucket to be empty", func(ctx context.Context) {
		must.Do(site.Objects.List(ctx, "", "", func(o objectstore.Object) bool {
			isOrphan := orphans && ops.IsBrokerKey(o.Key)
			isTable := strings.HasPrefix(o.Key, tables.DefaultPrefix+"/") && (orphans || a.plan.dropsAllTableFiles())
			must.Hold(!committed[o.Key] && !isOrphan && !isTable, "an object of deleted data is left: %s", o.Key)
			return true
		}))
	})
	a.observer.Reach(emptiedCluster)
	if orphans {
		a.observer.Reach(emptiedBucket)
	}
	return slices.Sorted(maps.Keys(committed))
}

// dropsAllTableFiles is false after a restore. The lost cluster may have written files that the restored one does not know.
func (p *Plan) dropsAllTableFiles() bool { return !p.Has(Restore) }

func (a *actor) listFiles(ctx context.Context, keys map[string]bool) {
	request := &ops.ListFilesRequest{}
	for more := true; more; more = request.After != "" {
		page := must.Get(a.control.ListFiles(ctx, request))
		for _, f := range page.Files {
			keys[f.ObjectKey] = true
		}
		request.After = page.Next
	}
}

func (a *actor) deleteTopics(ctx context.Context) {
	for _, t := range must.Get(a.control.ListTables(ctx, &ops.ListTablesRequest{})).Tables {
		must.Get(a.control.DropTable(ctx, &ops.DropTableRequest{TableID: t.TableID}))
	}
	request := &ops.TrashTopicsRequest{Now: true}
	for _, t := range must.Get(a.control.ListTopics(ctx, &ops.ListTopicsRequest{})).Topics {
		request.TopicIDs = append(request.TopicIDs, t.TopicID)
	}
	if len(request.TopicIDs) > 0 {
		must.Get(a.control.TrashTopics(ctx, request))
	}
}

func holdsNothing(tx *store.ReadTx) error {
	err := tx.Tables(store.TableID{}, func(_ store.TableID, t *store.Table) (bool, error) {
		return false, fmt.Errorf("it has the table %+v", *t)
	})
	if err != nil {
		return err
	}
	t := tx.Meta().Totals
	for what, count := range map[string]int64{
		"deleted logs": t.DeletedLogs, "rows of batches": t.Batches, "files": t.FilesUploaded + t.FilesDeleting + t.FilesInline,
		"inline bytes": t.InlineBytes, "producer states": t.ProducerStates, "aborted transactions": t.Aborts,
		"open transactions": t.OpenTransactions, "offsets of groups": t.GroupOffsets,
	} {
		if count != 0 {
			return fmt.Errorf("it has %d %s", count, what)
		}
	}
	return nil
}
