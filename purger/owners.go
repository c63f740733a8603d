package purger

import (
	"context"
	"fmt"
	"regexp"
	"slices"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
)

// clusterInKey finds the cluster id that brokers put in front of their keys. It need not come first: the other
// cluster's object.store.prefix may lie below ours.
var clusterInKey = regexp.MustCompile(`[0-9a-f]{32}/`)

// clusterNamer is a FileIndex that knows its cluster's id.
type clusterNamer interface {
	ClusterStatus(context.Context, *api.ClusterStatusRequest, ...api.Option) (*api.ClusterStatusResponse, error)
}

var (
	_ clusterNamer = (*api.Embedded)(nil)
	_ clusterNamer = (*api.Client)(nil)
)

// nestedClaim matches the claim of a cluster whose object.store.prefix lies below ours: its prefix, and its id.
var nestedClaim = regexp.MustCompile(`^(.+)` + regexp.QuoteMeta(ops.ArchivePrefix) + `owners/\d{10}-([0-9a-f]{32})$`)

// maxNeighbours bounds finder.neighbours.
const maxNeighbours = 10_000

// findNeighbours lists the store once before anything counts as an orphan: a claim may be listed after the objects that
// it protects, and their keys need not name a cluster.
func (f *finder) findNeighbours(ctx context.Context) error {
	f.neighbours = map[string]string{}
	err := f.objects.List(ctx, "", "", func(o objectstore.Object) bool {
		if !ops.InAnyArchive(o.Key) {
			return true
		}
		if m := nestedClaim.FindStringSubmatch(o.Key); m != nil {
			f.neighbours[m[1]] = m[2]
		}
		return len(f.neighbours) <= maxNeighbours
	})
	switch {
	case err != nil:
		return fmt.Errorf("listing objects: %w", err)
	case len(f.neighbours) > maxNeighbours:
		return fmt.Errorf("object.store.prefix: over %d other clusters have a prefix below it; give this cluster its own", maxNeighbours)
	}
	return nil
}

// neighbourOf is the cluster that has claimed a prefix of the key, or "". A prefix need not end in a slash.
func (f *finder) neighbourOf(key string) string {
	for end := len(key); end > 0 && len(f.neighbours) > 0; end-- {
		if id, ok := f.neighbours[key[:end]]; ok {
			return id
		}
	}
	return ""
}

// otherOwner is the cluster that has claimed a prefix of an object's key, or that the key names, unless that is this one
// or one of FormerClusters. The files of this cluster say nothing about such an object.
func (f *finder) otherOwner(ctx context.Context, key string) (clusterID string, err error) {
	if id := f.neighbourOf(key); id != "" { // also with a former cluster's id: the neighbour may be restored from a copy
		return id, nil
	}
	at := clusterInKey.FindStringIndex(key)
	if at == nil {
		return "", nil
	}
	if namer, ok := f.index.(clusterNamer); ok && f.clusterID == "" {
		status, err := namer.ClusterStatus(ctx, &api.ClusterStatusRequest{})
		if err != nil {
			return "", fmt.Errorf("reading the cluster ID: %w", err)
		}
		f.clusterID = status.ClusterID
	}
	id := key[at[0] : at[1]-1]
	// Our id further down is that of a copy, or of a node with another prefix, whose keys no file has in this form.
	if (id == f.clusterID && at[0] == 0) || (id != f.clusterID && slices.Contains(f.FormerClusters, id)) {
		return "", nil
	}
	return id, nil
}
