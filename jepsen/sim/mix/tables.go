package mix

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/tables"
	"github.com/cpnode/cpnode/test/framework/must"
	"github.com/cpnode/cpnode/test/framework/tablerows"
)

// table is that of a shared topic.
type table struct {
	*topic
	erasures []*erasure // needs the ledger's lock
	lineages lineages
	// hasPauseInDoubt says that a request to pause it has failed. Such a request may still take effect, even after later ones.
	hasPauseInDoubt atomic.Bool
	// declaringRewrite is the number of the first rewrite that was requested after the types were declared, or 0.
	declaringRewrite atomic.Int64
}

// version is what an engine has found in a table.
type version struct {
	*ops.DescribeTableResponse
	metadata *tablerows.Metadata
	rows     []tablerows.Row
}

func (a *actor) describeTable(ctx context.Context, t *table) *ops.DescribeTableResponse {
	described := must.Get(a.control.DescribeTable(ctx, &ops.DescribeTableRequest{TopicName: t.Name}))
	must.Hold(described.Error == ops.None, "the table of %s: %s", t.Name, described.Error)
	return described
}

// FolderOf returns a table's folder in a cluster's bucket.
func FolderOf(objects objectstore.Store, name string) *tablerows.Folder {
	return tablerows.Open(objectstore.WithPrefix(objects, tables.DefaultPrefix+"/"), name)
}

// CheckFiles fails unless every file of every snapshot of a version exists. It returns that version's metadata.
func CheckFiles(ctx context.Context, folder *tablerows.Folder, path string) *tablerows.Metadata {
	metadata := must.Get(folder.Load(ctx, path))
	for file := range must.Get(folder.Needs(ctx, metadata)) {
		must.In(file, func() { must.Get(folder.Stat(ctx, file)) })
	}
	return metadata
}

// query reads the current version. No simulated time passes meanwhile, so its files must all be there.
func (a *actor) query(ctx context.Context, t *table) version {
	asked := time.Now()
	v := version{DescribeTableResponse: a.describeTable(ctx, t)}
	must.Hold(v.Version > 0 && time.Since(asked) < time.Second, "no version is known to be current")
	err := must.Try(func() {
		folder := FolderOf(a.site.Objects, v.Folder)
		v.metadata = CheckFiles(ctx, folder, v.Metadata)
		v.rows = must.Get(folder.Rows(ctx, v.metadata))
	})
	if err != nil && ctx.Err() == nil {
		a.observer.Fail("a table cannot be read: version %d of %s: %v", v.Version, t.Name, err)
	}
	must.Do(err)
	return v
}

// watchTable reads some versions of a table. They are compared with the ledger in the end, when all transactions have their outcome.
func (a *actor) watchTable(ctx context.Context, t *table) {
	var versions []version
	interval := 5 * time.Second
	if a.plan.Has(Widening) { // the versions in the middle of a widening are short-lived
		interval = time.Second
	}
	for a.goesOn(interval) {
		_ = attempt(ctx, func(ctx context.Context) { versions = append(versions, a.query(ctx, t)) }) // only what it has read is checked
	}
	<-a.settled.Done()
	last := a.awaitTable(ctx, t)
	for _, v := range append(versions, last) {
		a.ledger.compareTable(t, v)
	}
	if last.Rewritten > 0 {
		a.observer.Reach(rewrittenTable)
	}
	if t.Declared == DeclaredLater && t.mustHaveDeclaredTypes(last) {
		a.observer.Reach(declaredByRewrite)
	}
	a.checkCatalog(ctx, t)
	switch {
	case last.Erasures > 0:
		a.awaitPurge(ctx, t)
	case a.chance(50):
		a.loseMetadata(ctx, t)
	}
}

// awaitTable returns a version that has all records, and has served all requests.
func (a *actor) awaitTable(ctx context.Context, t *table) (v version) {
	insist(ctx, "the table of "+t.Name+" to catch up", func(ctx context.Context) {
		described := a.describeTable(ctx, t)
		if described.State == ops.TablePaused {
			if !t.hasPauseInDoubt.Load() {
				a.observer.Fail("an acknowledged change of a config is undone: the table of %s is paused", t.Name)
			}
			a.enableTable(ctx, t, true)
		}
		must.Hold(described.Damage == "", "it is damaged: %s", described.Damage)
		must.Hold(described.Rewritten == described.Rewrites, "a rewrite waits. %s", described.Problem)
		must.Hold(described.Erased == described.Erasures, "an erasure waits. %s", described.Problem)
		for _, p := range described.Partitions {
			end := a.listEnd(ctx, partition{t.topic, p.Partition}, false)
			must.Hold(p.Offset == end, "partition %d is at %d of %d. %s", p.Partition, p.Offset, end, described.Problem)
		}
		v = a.query(ctx, t)
	})
	return v
}

// loseMetadata deletes the current metadata file. The table must come back with the same rows.
func (a *actor) loseMetadata(ctx context.Context, t *table) {
	var lost *ops.DescribeTableResponse
	insist(ctx, "the table of "+t.Name, func(ctx context.Context) { lost = a.describeTable(ctx, t) })
	// A mirror that has not copied the file yet would miss it, and so would a restore.
	if !t.keepsAll() || a.plan.Has(Mirror) || a.plan.Has(Restore) {
		return
	}
	a.site.ExpectDamage()
	must.Do(FolderOf(a.site.Objects, lost.Folder).Delete(ctx, []string{lost.Metadata})[0])
	insist(ctx, "the repair of the table of "+t.Name, func(ctx context.Context) {
		a.runWorker(ctx, "table-sweeper")
		described := a.describeTable(ctx, t)
		must.Hold(described.Metadata != lost.Metadata && described.Damage == "", "it has %s. %s", described.Metadata, described.Damage)
	})
	a.ledger.compareTable(t, a.awaitTable(ctx, t))
	a.observer.Reach(repairedTable)
}

// checkCatalog demands that an engine finds the table, and its current version or a later one.
func (a *actor) checkCatalog(ctx context.Context, t *table) {
	insist(ctx, "the catalog", func(ctx context.Context) {
		described := a.describeTable(ctx, t)
		var listed struct{ Identifiers []struct{ Name string } }
		a.askCatalog(ctx, "tables", &listed)
		must.Hold(strings.Contains(fmt.Sprint(listed), "{"+described.Name+"}"), "it lists %v without %s", listed, described.Name)
		var loaded struct {
			Location string `json:"metadata-location"`
		}
		a.askCatalog(ctx, "tables/"+described.Name, &loaded)
		// Without a leader it may be stale.
		isCurrent := tablerows.VersionOf(loaded.Location) >= tablerows.VersionOf(described.Metadata)
		must.Hold(isCurrent, "it has %s after %s", loaded.Location, described.Metadata)
	})
}

func (a *actor) askCatalog(ctx context.Context, path string, result any) {
	url := oneOf(a.random, a.site.Endpoints...) + "/iceberg/v1/namespaces/" + tables.Namespace + "/" + path
	response := must.Get(a.http.Do(must.Get(http.NewRequestWithContext(ctx, http.MethodGet, url, nil))))
	defer response.Body.Close()
	must.Hold(response.StatusCode == http.StatusOK, "%s: %s", url, response.Status)
	must.Do(json.NewDecoder(response.Body).Decode(result))
}
