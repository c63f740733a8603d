package compaction

import (
	"bytes"
	"context"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/cmd/cpnode/objectcheck"
	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/jepsen/compaction/verify"
	"github.com/cpnode/cpnode/purger"
	"github.com/cpnode/cpnode/test/framework/must"
)

// checkObjects has `cpnode check --objects` find and delete the orphans, among which must be those that steps have made.
func (r *round) checkObjects(ctx context.Context) {
	var found objectcheck.Report
	args := []string{
		"check", "--objects", "--older-than", "3s", "--limit", "0", "--delete", "--yes", "--endpoints", strings.Join(r.Cluster.URLs(), ","),
	}
	must.Do(cluster.RunJSON(ctx, &found, r.Binary(), slices.Concat(args, r.StoreFlags)...))
	for _, f := range found.Findings {
		switch {
		case f.Kind != purger.Orphan:
			r.history.Missing = append(r.history.Missing, f.ObjectKey)
		case strings.Contains(f.ObjectKey, compactedFolder):
			r.history.Orphans = append(r.history.Orphans, r.explain(ctx, f.ObjectKey))
			r.count("orphans of compactors", 1)
			r.orphaned = slices.DeleteFunc(r.orphaned, func(key string) bool { return key == f.ObjectKey && f.Deleted })
		}
	}
	must.Hold(len(r.orphaned) == 0, "cpnode check --objects did not delete the orphans %v", r.orphaned)
}

// explain says what became of the process that put an orphan. Each process has a folder of its own.
func (r *round) explain(ctx context.Context, key string) verify.Orphan {
	o, puts := verify.Orphan{Key: key}, r.bucket.allPuts()
	i := slices.IndexFunc(puts, func(p put) bool { return p.key == key })
	if i < 0 { // its sender died before the response
		o.Ended = true
		return o
	}
	node, later := puts[i].node, map[string]bool{}
	o.Ended = must.Get(node.Metrics(ctx))["cpnode_compactor_puts_total"] == 0
	for _, p := range puts[i:] {
		same := path.Dir(p.key) == path.Dir(key)
		o.Ended = o.Ended || p.node == node && !same
		if same && p.records && p.key > key {
			later[p.key] = true
		}
	}
	o.Later, o.Warned = len(later), bytes.Contains(must.Get(os.ReadFile(node.Log)), []byte(key))
	return o
}
