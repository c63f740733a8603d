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

// nestedClaim matches the claim of a cluster whose object.store.prefix lies below ours: its prefix, and its id. A claim is the
// object by which a cluster records that it owns a prefix.
var nestedClaim = regexp.MustCompile(`^(.+)` + regexp.QuoteMeta(ops.ArchivePrefix) + `owners/\d{10}-([0-9a-f]{32})$`)

// maxNeighbours bounds finder.neighbours.
const maxNeighbours = 10_000

// findNeighbours collects the prefixes below this cluster's that other clusters have claimed. It needs a complete
// listing of its own before any object counts as an orphan: a claim may be listed after the objects that it protects,
// and their keys need not name a cluster.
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

// neighbourOf returns the id of the cluster that has claimed a prefix of the key, or "". It tries every length, because
// a prefix need not end in a slash.
func (f *finder) neighbourOf(key string) string {
	for end := len(key); end > 0 && len(f.neighbours) > 0; end-- {
		if id, ok := f.neighbours[key[:end]]; ok {
			return id
		}
	}
	return ""
}

// otherOwner returns the id of the other cluster that owns an object, or "" if there is none. The owner is the cluster
// that has claimed a prefix of the key, or else the one that the key names, unless that is this cluster or one of
// FormerClusters. This cluster's files cannot tell whether another cluster needs an object.
func (f *finder) otherOwner(ctx context.Context, key string) (clusterID string, err error) {
	if id := f.neighbourOf(key); id != "" { // also with a former cluster's id: the neighbour may be restored from a copy
		return id, nil
	}
	at := clusterInKey.FindStringIndex(key)
	if at == nil {
		return "", nil
	}
	if f.clusterID == "" {
		status, err := f.index.ClusterStatus(ctx, &api.ClusterStatusRequest{})
		if err != nil {
			return "", fmt.Errorf("reading the cluster ID: %w", err)
		}
		f.clusterID = status.ClusterID
	}
	id := key[at[0] : at[1]-1]
	// This cluster's id counts only at the start of the key. Further in, it was written by a copy of this cluster or by a
	// node with another prefix, and their files do not have the key in this form.
	isOwn := id == f.clusterID && at[0] == 0
	isFormer := id != f.clusterID && slices.Contains(f.FormerClusters, id)
	if isOwn || isFormer {
		return "", nil
	}
	return id, nil
}
