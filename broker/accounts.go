package broker

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/broker/internal/errcode"
	"github.com/cpnode/cpnode/ops"
)

// Accounts is what a ControlPlane also has if Kafka's tools can change its users and ACLs.
type Accounts interface {
	Guarded
	ListUsers(context.Context, *ops.ListUsersRequest, ...api.Option) (*ops.ListUsersResponse, error)
	PutUser(context.Context, *ops.PutUserRequest, ...api.Option) (*ops.PutUserResponse, error)
	DescribeAcls(context.Context, *ops.DescribeAclsRequest, ...api.Option) (*ops.DescribeAclsResponse, error)
	CreateAcls(context.Context, *ops.CreateAclsRequest, ...api.Option) (*ops.CreateAclsResponse, error)
	DeleteAcls(context.Context, *ops.DeleteAclsRequest, ...api.Option) (*ops.DeleteAclsResponse, error)
}

// accounts is nil for a client who may not use them.
func (b *Broker) accounts(c *call) (Accounts, verdict) {
	switch {
	case !c.mayCluster():
		return nil, verdict{clusterRefused, c.lacks()}
	case !b.planeHas.accounts:
		return nil, because(kerr.SecurityDisabled, "this broker's control plane does not support users and ACLs")
	}
	return b.plane, verdict{}
}

// changed is the verdict on a change of users or ACLs. Kafka's answers have no place for the nodes that lack it.
func (b *Broker) changed(answer interface{ Change() *ops.AccessChange }, err error) verdict {
	if err != nil {
		return unanswered(err)
	}
	change := answer.Change()
	if change.Error != ops.None {
		return verdict{errcode.Of(change.Error), &change.Message}
	}
	if len(change.Behind) > 0 {
		b.logger.Warn("kafka: some nodes enforce the previous users and ACLs until they have caught up", "nodes", change.Behind)
	}
	return verdict{}
}

// checked is what the control plane will say of the form of a request, under Kafka's code for it.
func checked(r ops.Request, invalid *kerr.Error) verdict {
	err := wire.Check(r)
	if err == nil {
		err = r.Validate(ops.DefaultLimits())
	}
	if err != nil {
		return because(invalid, err.Error())
	}
	return verdict{}
}
