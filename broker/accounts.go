package broker

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/broker/internal/errcode"
	"github.com/cpnode/cpnode/ops"
)

// admitAccountRequest returns an error status if the client may not send this request about users or ACLs.
func admitAccountRequest(c *call) itemStatus {
	if !c.mayCluster() {
		return itemStatus{clusterDenied, c.denialMessage()}
	}
	return itemStatus{}
}

// accessChangeStatus returns the status of a change of users or ACLs. Nodes that lag are only logged, since Kafka's responses have no
// field for them.
func (b *Broker) accessChangeStatus(result interface{ Change() *ops.AccessChange }, err error) itemStatus {
	if err != nil {
		return planeErrorStatus(err)
	}
	change := result.Change()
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
		return errorStatus(invalid, errcode.Message(err))
	}
	return itemStatus{}
}
