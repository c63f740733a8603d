package kafkaclient

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/admin/review"
	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/internal/base/safetext"
	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
)

// GroupTypesFunc reads the types of a group from a node.
type GroupTypesFunc func(ctx context.Context, group string) (*console.GroupTypes, error)

// UseNode makes the client read the types of groups from a node, and from the brokers only if that fails. The brokers require describe
// for a group's type and describe_configs for its config, but a user who changes a group needs only one of those permissions.
func (c *Client) UseNode(types GroupTypesFunc) { c.nodeTypes = types }

func (c *Client) typesAtNode(ctx context.Context, id string) (_ *console.GroupTypes, known bool) {
	if c.nodeTypes == nil {
		return nil, false
	}
	types, err := c.nodeTypes(ctx, id)
	return types, err == nil
}

// GroupType returns the type of a group, which is empty if the group does not exist.
func (c *Client) GroupType(ctx context.Context, id string) (groupconfig.GroupType, error) {
	if types, known := c.typesAtNode(ctx, id); known {
		return types.Actual, nil
	}
	var found []*Group
	err := c.retry(ctx, []string{id}, func() (err error) {
		found, err = c.describe(ctx, []string{id})
		return err
	})
	if err != nil || len(found) == 0 {
		return "", denied(err, "describe", "of the group", id)
	}
	return groupconfig.GroupType(found[0].Type), nil
}

// configuredTypes returns the types to which the keys of a group's config apply.
func (c *Client) configuredTypes(ctx context.Context, id string) ([]groupconfig.GroupType, error) {
	if types, known := c.typesAtNode(ctx, id); known {
		return types.Configured, nil
	}
	settings, err := c.GroupConfig(ctx, id)
	if errors.Is(err, kerr.InvalidRequest) || errors.Is(err, kerr.UnsupportedVersion) { // Kafka 3 has no group configs
		return nil, nil
	}
	return groupconfig.TypesOf(OwnConfig(settings)), err
}

// chooseType decides whether a new group becomes a share group. The user's choice comes first, then the keys of the group's config, and
// then byDefault. The type of a group cannot change, and the wrong type locks out its consumers.
func (c *Client) chooseType(ctx context.Context, plan *Reset, chosen *bool, byDefault bool) error {
	plan.Share = *cmp.Or(chosen, &byDefault)
	if chosen != nil {
		c.warnOfShareKeys(ctx, plan)
		return nil
	}
	name := safetext.Name(plan.Group)
	types, err := c.configuredTypes(ctx, plan.Group)
	isDenial := errors.As(err, new(*DeniedError))
	hasShareKeys := slices.Contains(types, groupconfig.Share)
	switch {
	case err != nil && !isDenial:
		return err
	case isDenial && !plan.Share:
		plan.Warnf(review.GroupTypeUnclear, "group %s becomes a consumer group, which share consumers cannot join; "+
			"its config was not checked, which requires the permission describe_configs on it", name)
	case hasShareKeys && len(types) > 1:
		return review.Noticef(review.GroupTypeUnclear, "the config of the new group %s has keys for several types of groups", name)
	case len(types) > 0:
		plan.Share = hasShareKeys
	}
	return nil
}

// warnOfShareKeys warns if the user has chosen a consumer group despite its config. It does not query the brokers, which might record a
// denial.
func (c *Client) warnOfShareKeys(ctx context.Context, plan *Reset) {
	if plan.Share {
		return
	}
	if types, known := c.typesAtNode(ctx, plan.Group); known && slices.Contains(types.Configured, groupconfig.Share) {
		plan.Warnf(review.NoEffect, "the config of group %s has keys of share groups, but share consumers cannot join the new group",
			safetext.Name(plan.Group))
	}
}
