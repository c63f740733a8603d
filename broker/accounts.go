package broker

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/broker/internal/errcode"
	"github.com/cpnode/cpnode/ops"
)

// Accounts is the optional part of a ControlPlane through which Kafka's tools change users and ACLs.
type Accounts interface {
	Guarded
	ListUsers(context.Context, *ops.ListUsersRequest, ...api.Option) (*ops.ListUsersResponse, error)
	PutUser(context.Context, *ops.PutUserRequest, ...api.Option) (*ops.PutUserResponse, error)
	DescribeAcls(context.Context, *ops.DescribeAclsRequest, ...api.Option) (*ops.DescribeAclsResponse, error)
	CreateAcls(context.Context, *ops.CreateAclsRequest, ...api.Option) (*ops.CreateAclsResponse, error)
	DeleteAcls(context.Context, *ops.DeleteAclsRequest, ...api.Option) (*ops.DeleteAclsResponse, error)
}

// accounts returns nil and the error if the client lacks the permission, or the control plane lacks Accounts.
func (b *Broker) accounts(c *call) (Accounts, itemStatus) {
	switch {
	case !c.mayCluster():
		return nil, itemStatus{clusterDenied, c.denialMessage()}
	case !b.planeHas.accounts:
		return nil, errorStatus(kerr.SecurityDisabled, "this broker's control plane does not support users and ACLs")
	}
	return b.plane, itemStatus{}
}

// accessChangeStatus returns the status of a change of users or ACLs. Nodes that lag are only logged, since Kafka's responses have no
// field for them.
func (b *Broker) accessChangeStatus(answer interface{ Change() *ops.AccessChange }, err error) itemStatus {
	if err != nil {
		return planeErrorStatus(err)
	}
	change := answer.Change()
	if change.Error != ops.None {
		return itemStatus{errcode.Of(change.Error), &change.Message}
	}
	if len(change.Behind) > 0 {
		b.logger.Warn("kafka: some nodes enforce the previous users and ACLs until they have caught up", "nodes", change.Behind)
	}
	return itemStatus{}
}

// validationStatus validates a request as the control plane will, and reports a failure with the given Kafka error.
func validationStatus(r ops.Request, invalid *kerr.Error) itemStatus {
	err := wire.Check(r)
	if err == nil {
		err = r.Validate(ops.DefaultLimits())
	}
	if err != nil {
		return errorStatus(invalid, err.Error())
	}
	return itemStatus{}
}
