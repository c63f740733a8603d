package broker

import (
	"context"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/ops"
)

const sharesNeedLevel = "share groups require feature level 8; run cpnode cluster upgrade"

// servesShareGroups reports whether the plane and the cluster's feature level allow share groups.
func (b *Broker) servesShareGroups() bool {
	return b.planeHas.shares && b.planeHas.groupConfigs && b.groups.ServesShareType()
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
