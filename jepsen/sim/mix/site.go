package mix

import (
	"github.com/cpnode/cpnode/internal/net/hostnet"
	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/store"
)

// Site is the cluster under test, as its clients see it.
type Site struct {
	// Brokers has those of the nodes first. The others have no disks, and may leave for good.
	Brokers []kafka.Broker
	// HasLeft reports whether the broker with that index has left for good.
	HasLeft func(index int) bool
	// Endpoints are the URLs of the nodes' HTTP API, and Registries those of the schema registry.
	Endpoints, Registries []string
	// Network is that of most clients. Erratic also loses responses, and delivers requests after their senders have given them up.
	Network, Erratic hostnet.Network
	// Objects is the cluster's bucket, without latency or faults.
	Objects objectstore.Store
	// View reads the state of the leader.
	View func(func(*store.ReadTx) error) error
	// ExpectDamage is called before the clients delete a file of a table on purpose.
	ExpectDamage func()
	// Dir is for the clients' files.
	Dir string
}

// Observer takes what the clients find. Its methods must be safe for concurrent use.
type Observer interface {
	// Fail notes a violation.
	Fail(format string, args ...any)
	// Reach notes that a situation has come about.
	Reach(Situation)
}

func (s *Site) kafkaAddrs() (addrs []string) {
	for _, b := range s.Brokers {
		addrs = append(addrs, b.Addr)
	}
	return addrs
}

// nodeAddrs are those of the brokers that never leave.
func (s *Site) nodeAddrs() []string { return s.kafkaAddrs()[:len(s.Endpoints)] }
