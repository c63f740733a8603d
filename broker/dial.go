package broker

import (
	"maps"
	"net"
	"slices"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/broker/internal/clientconn"
	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/ops"
)

// Dial opens a connection for a Kafka client in this process. It needs no login and has every permission. No quota
// applies to it, it is never sent to another broker, and its records are never forwarded to the source of a migration.
func (b *Broker) Dial() net.Conn { return b.dial(nil, false) }

// DialForTables is like Dial, but the connection can also fetch from a topic in the trash, by the topic's id.
func (b *Broker) DialForTables() net.Conn { return b.dial(nil, true) }

// DialAs opens a connection for a Kafka client in this process that acts for a user whom the caller has authenticated.
// Permissions, quotas and migrations apply as to that user's own client. The connection can stand in for one to any
// broker: the requests of groups are forwarded to their coordinators.
func (b *Broker) DialAs(user access.Identity) net.Conn { return b.dial(&user, false) }

func (b *Broker) dial(user *access.Identity, readsTrash bool) net.Conn {
	client, server := net.Pipe()
	var auth clientconn.Auth
	if user != nil {
		auth = clientconn.Auth{Guard: b.guard, User: user}
	}
	c := b.newConnection(server, b.commonestListener(), auth, nil)
	c.local = true
	c.delegated = user != nil
	c.readsTrash = readsTrash
	b.open(c)
	return client
}

// commonestListener is the listener that most brokers have. A client is told only of the brokers that have its listener,
// and a cluster need not have one named PLAINTEXT.
func (b *Broker) commonestListener() string {
	brokers := map[string]int{}
	for _, other := range b.brokers.List(b.ctx) {
		for name, endpoint := range other.Listeners {
			if endpoint != (cluster.Endpoint{}) {
				brokers[name]++
			}
		}
	}
	commonest := ops.ProtocolPlaintext
	for _, name := range slices.Sorted(maps.Keys(brokers)) {
		if brokers[name] > brokers[commonest] {
			commonest = name
		}
	}
	return commonest
}
