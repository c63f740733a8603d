package broker

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
)

// The endpoint types of DescribeCluster.
const brokerEndpoints, controllerEndpoints = 1, 2

// describeCluster says which brokers there are.
func (b *Broker) describeCluster(ctx context.Context, c *call, r *kmsg.DescribeClusterRequest) *kmsg.DescribeClusterResponse {
	response := kmsg.NewPtrDescribeClusterResponse()
	switch {
	case r.Version == 0 || r.EndpointType == brokerEndpoints:
	case r.EndpointType == controllerEndpoints:
		response.ErrorCode = kerr.MismatchedEndpointType.Code
		response.ErrorMessage = new("this endpoint is a broker; there are no " +
			"controller endpoints for the Kafka protocol")
		return response
	default:
		response.ErrorCode = kerr.UnsupportedEndpointType.Code
		response.ErrorMessage = new("unknown endpoint type")
		return response
	}
	if r.IncludeClusterAuthorizedOperations {
		response.ClusterAuthorizedOperations = c.authorizedOperations(ops.ResourceCluster, ops.ClusterName)
	}
	brokers := b.viewOf(ctx, c).Listed
	response.ClusterID = b.config.ClusterID
	response.ControllerID = controller(brokers)
	for i := range brokers {
		m := kmsg.DescribeClusterResponseBroker{
			NodeID: brokers[i].ID, Host: brokers[i].Host, Port: brokers[i].Port, Rack: brokers[i].Zone(),
		}
		response.Brokers = append(response.Brokers, m)
	}
	return response
}
