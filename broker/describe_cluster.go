package broker

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
)

// describeCluster says which brokers there are.
func (b *Broker) describeCluster(ctx context.Context, c *call, r *kmsg.DescribeClusterRequest) *kmsg.DescribeClusterResponse {
	response := kmsg.NewPtrDescribeClusterResponse()
	if r.IncludeClusterAuthorizedOperations {
		response.ClusterAuthorizedOperations = c.operations(ops.ResourceCluster, ops.ClusterName)
	}
	brokers := b.brokersFor(ctx, c)
	response.ClusterID, response.ControllerID = b.config.ClusterID, controller(brokers)
	for i := range brokers {
		m := kmsg.DescribeClusterResponseBroker{NodeID: brokers[i].ID, Host: brokers[i].Host, Port: brokers[i].Port, Rack: brokers[i].Zone()}
		response.Brokers = append(response.Brokers, m)
	}
	return response
}
