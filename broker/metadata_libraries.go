package broker

import (
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/clientlib"
	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/ops"
)

// adaptMetadata changes a response for the libraries that would otherwise lose records or fail when a broker leaves.
// topics has an element for each topic of the response.
func (b *Broker) adaptMetadata(c *call, view *cluster.View, topics []*ops.TopicInfo, response *kmsg.MetadataResponse) {
	switch {
	case c.needs(clientlib.NameOneLeader):
		nameOneLeader(c, view, topics, response)
		omitSharedRacks(response)
	case c.needs(clientlib.RenewSharedAddress):
		b.renewSharedAddresses(response)
	case c.needs(clientlib.ListCrashedBroker):
		b.listCrashedBrokers(c, response)
	}
}

// listCrashedBrokers adds the brokers that have just crashed to the broker list, unless another entry has their ID or address.
func (b *Broker) listCrashedBrokers(c *call, response *kmsg.MetadataResponse) {
	for _, crashed := range b.lifelines.RecentlyCrashed() {
		crashed.Endpoint = crashed.Listeners[c.conn.listener]
		isListed := slices.ContainsFunc(response.Brokers, func(listed kmsg.MetadataResponseBroker) bool {
			return listed.NodeID == crashed.ID || (listed.Host == crashed.Host && listed.Port == crashed.Port)
		})
		if !isListed && crashed.Endpoint != (cluster.Endpoint{}) {
			response.Brokers = append(response.Brokers, brokerMetadata(&crashed))
		}
	}
}

// nameOneLeader gives all partitions to one of the client's leaders. Every broker chooses the same one for a host and client ID,
// and the choice changes only if that broker leaves, or if one joins that takes over its share of the clients.
func nameOneLeader(c *call, view *cluster.View, topics []*ops.TopicInfo, response *kmsg.MetadataResponse) {
	host, _, _ := net.SplitHostPort(c.conn.clientAddr()) // it is an address of TCP
	leader := view.Leaders.Coordinator(host + " " + c.clientID)
	if leader == nil {
		return
	}
	for i := range response.Topics {
		for j := range response.Topics[i].Partitions {
			p := &response.Topics[i].Partitions[j]
			if p.ErrorCode != 0 {
				continue
			}
			p.Leader = leader.ID
			if view.AssignedReplicas(topics[i], p.Partition) == nil {
				p.Replicas = ledBy(leader, p.Replicas, view)
				p.ISR = p.Replicas
			}
		}
	}
}

// omitSharedRacks keeps the description of a shared address the same while brokers come and go behind it.
func omitSharedRacks(response *kmsg.MetadataResponse) {
	for i := range response.Brokers {
		if listed := &response.Brokers[i]; cluster.IsSharedID(listed.NodeID) {
			listed.Rack = nil
		}
	}
}

// ledBy puts a leader first among replicas, in place of one in its zone. Those of the other zones stay, because Fetch may name
// them as preferred replicas.
func ledBy(leader *cluster.Broker, replicas []int32, view *cluster.View) []int32 {
	replaced := slices.Index(replicas, leader.ID)
	if replaced < 0 {
		replaced = slices.IndexFunc(replicas, func(id int32) bool { return view.ByID(id).Rack == leader.Rack })
	}
	if replaced >= 0 {
		replicas = slices.Delete(replicas, replaced, replaced+1)
	}
	return slices.Insert(replicas, 0, leader.ID)
}

// renewSharedAddresses makes a client reconnect to the load balancer while a broker behind it may be draining. It describes the
// address differently each time, and the rack is the one field that can change without other effects.
func (b *Broker) renewSharedAddresses(response *kmsg.MetadataResponse) {
	membership := b.brokers.Membership()
	for i := range response.Brokers {
		listed := &response.Brokers[i]
		if membership.LeftWithin(cluster.Endpoint{Host: listed.Host, Port: listed.Port}, b.config.DrainTime+maxDrainOvertime) {
			listed.Rack = new(text(listed.Rack) + "#" + strconv.FormatInt(time.Now().UnixNano(), 10))
		}
	}
}
