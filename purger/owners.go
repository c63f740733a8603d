package purger

import (
	"context"
	"fmt"
	"regexp"
	"slices"

	"github.com/cpnode/cpnode/api"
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

// otherOwner is the cluster that an object's key names, unless that is this one or one of FormerClusters.
// The files of this cluster say nothing about such an object.
func (f *finder) otherOwner(ctx context.Context, key string) (clusterID string, err error) {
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
	if id == f.clusterID && at[0] == 0 || id != f.clusterID && slices.Contains(f.FormerClusters, id) {
		return "", nil
	}
	return id, nil
}
