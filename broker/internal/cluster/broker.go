// Package cluster is what a broker knows of its cluster, kept current from the control plane's watch:
// [Registry] has the live brokers and this broker's own session, [Topics] caches topics, [View] is the
// brokers as one client sees them, and [Leaders] assigns partitions and groups to them.
package cluster

import (
	"net"
	"strconv"

	"github.com/cpnode/cpnode/ops"
)

// Broker is a broker as it is advertised to clients.
type Broker struct {
	ID    int32
	Epoch int64 // of its registration; -1 if it is not registered
	Rack  string
	// PeerAddr is where other brokers reach it, and PeerKey authenticates it to them. PeerAddr is empty if it accepts no links.
	PeerAddr, PeerKey string
	// Listeners has the advertised address of each listener by its name. It is never changed.
	Listeners map[string]Endpoint
	// sharedBefore has the addresses that two brokers have had at once. Only Registry.List sets it.
	sharedBefore map[Endpoint]bool
	// Endpoint is the listener that a View has chosen for its client.
	Endpoint
}

func newBroker(id int32, epoch int64, incarnation, rack string, endpoints []string, secure string) Broker {
	one := Broker{ID: id, Epoch: epoch, Rack: rack, Listeners: map[string]Endpoint{}}
	one.readIncarnation(incarnation)
	for _, l := range ops.BrokerListeners(endpoints, secure) {
		one.Listeners[l.Name] = EndpointOf(l.Addr)
	}
	return one
}

// InService returns those of the control plane's brokers that serve clients, in the same order.
func InService(all []ops.WatchedBroker) (brokers []Broker) {
	for i := range all {
		if b := &all[i]; b.NodeID != "" && !b.Fenced {
			brokers = append(brokers, newBroker(b.BrokerID, b.BrokerEpoch, b.IncarnationID, b.Rack, b.Endpoints, b.TLSEndpoint))
		}
	}
	return brokers
}

func (b *Broker) hasListenersOf(other *Broker) bool {
	for name, endpoint := range other.Listeners {
		if endpoint != (Endpoint{}) && b.Listeners[name] == (Endpoint{}) {
			return false
		}
	}
	return true
}

// Zone is the rack as a nullable string of the protocol.
func (b *Broker) Zone() *string {
	if b.Rack == "" {
		return nil
	}
	return &b.Rack
}

// Endpoint is the advertised address of a listener; zero if the broker has no such listener.
type Endpoint struct {
	Host string
	Port int32
}

// EndpointOf splits host:port; zero for an empty address.
func EndpointOf(addr string) Endpoint {
	host, port, _ := net.SplitHostPort(addr) // addr is valid or empty
	n, _ := strconv.ParseInt(port, 10, 32)
	return Endpoint{host, int32(n)}
}
