package broker

import (
	"context"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// listConfigResources names what has configs: topics, groups and brokers. Version 0 asks for client metrics subscriptions,
// of which there are none.
func (b *Broker) listConfigResources(ctx context.Context, c *call, r *kmsg.ListConfigResourcesRequest) *kmsg.ListConfigResourcesResponse {
	response := kmsg.NewPtrListConfigResourcesResponse()
	wants := func(kind kmsg.ConfigResourceType) bool {
		return r.Version > 0 && (len(r.ResourceTypes) == 0 || slices.Contains(r.ResourceTypes, int8(kind)))
	}
	add := func(kind kmsg.ConfigResourceType, name string) {
		response.ConfigResources = append(response.ConfigResources,
			kmsg.ListConfigResourcesResponseConfigResource{Name: name, Type: int8(kind)})
	}
	switch {
	case !c.mayCluster():
		response.ErrorCode = clusterDenied
		return response
	case slices.ContainsFunc(r.ResourceTypes, func(kind int8) bool {
		return !slices.Contains(resourceTypes, kmsg.ConfigResourceType(kind))
	}):
		response.ErrorCode = kerr.UnsupportedVersion.Code
		return response
	}
	if wants(kmsg.ConfigResourceTypeTopic) {
		topics, err := b.listTopics(ctx, c)
		if err != nil {
			response.ErrorCode = planeErrorCode(err)
			return response
		}
		for i := range topics {
			add(kmsg.ConfigResourceTypeTopic, topics[i].TopicName)
		}
	}
	if wants(kmsg.ConfigResourceTypeGroupConfig) {
		ids, err := b.configuredGroups(ctx, c)
		if err != nil {
			return &kmsg.ListConfigResourcesResponse{ErrorCode: planeErrorCode(err)}
		}
		for _, id := range ids {
			add(kmsg.ConfigResourceTypeGroupConfig, id)
		}
	}
	if wants(kmsg.ConfigResourceTypeBroker) {
		for _, broker := range b.viewOf(ctx, c).Listed {
			add(kmsg.ConfigResourceTypeBroker, strconv.Itoa(int(broker.ID)))
		}
	}
	return response
}

// resourceTypes are those that Kafka knows.
var resourceTypes = []kmsg.ConfigResourceType{
	kmsg.ConfigResourceTypeTopic,
	kmsg.ConfigResourceTypeBroker, kmsg.ConfigResourceTypeBrokerLogger,
	kmsg.ConfigResourceTypeClientMetrics, kmsg.ConfigResourceTypeGroupConfig,
}
