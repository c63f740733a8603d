package broker

import (
	"cmp"
	"context"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/ops"
)

// sharePlane is what a broker needs to serve share groups (KIP-932).
type sharePlane interface {
	ClaimSharePartitions(context.Context, *ops.ClaimSharePartitionsRequest, ...api.Option) (*ops.ClaimSharePartitionsResponse, error)
	PutSharePartitions(context.Context, *ops.PutSharePartitionsRequest, ...api.Option) (*ops.PutSharePartitionsResponse, error)
	GetSharePartitions(context.Context, *ops.GetSharePartitionsRequest, ...api.Option) (*ops.GetSharePartitionsResponse, error)
	ListSharePartitions(context.Context, *ops.ListSharePartitionsRequest, ...api.Option) (*ops.ListSharePartitionsResponse, error)
	AlterSharePartitions(context.Context, *ops.AlterSharePartitionsRequest, ...api.Option) (*ops.AlterSharePartitionsResponse, error)
	cluster.ShareClientsPlane
}

const sharesNeedLevel = "share groups require feature level 8; run cpnode cluster upgrade"

// servesShareGroups reports whether the plane and the cluster's feature level allow share groups.
func (b *Broker) servesShareGroups() bool {
	return b.planeHas.shares && b.planeHas.groupConfigs && b.groups.ServesShareType()
}

func (c *Config) shareGroups() *group.ShareConfig {
	return new(cmp.Or(c.ShareGroups, group.DefaultShareConfig()))
}

// shareSettings are a group's effective settings, by one stale read. It needs servesShareGroups.
func (b *Broker) shareSettings(ctx context.Context, id string) (group.ShareSettings, error) {
	found, err := b.plane.ListGroupConfigs(ctx, &ops.ListGroupConfigsRequest{GroupIDs: []string{id}}, api.Stale())
	if err != nil {
		return group.ShareSettings{}, err
	}
	var config map[string]string
	if len(found.Groups) > 0 {
		config = found.Groups[0].Config
	}
	return b.config.shareGroups().Settings(config), nil
}
