package api

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"

	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// Usage stays in memory: a node has its own, and the leader that of the brokers without disks, from their heartbeats.

// Usage is kept only in memory. Each node has its own, and the leader also has that of the brokers without disks, from their
// heartbeats. A node's note must fit into one message between nodes, which leaves room for the reports of about 150 brokers.
const maxUsageBytes, minUsageBytes = 96 << 10, 600

// maxOwnUsageBytes bounds the node's own report within its note.
const maxOwnUsageBytes = 64 << 10

// usageNote is the part of a node's note that has its usage.
type usageNote struct {
	Zone    string                   `json:"zone,omitempty"`
	Usage   *console.Usage           `json:"usage,omitempty"`
	Brokers map[int32]*console.Usage `json:"brokers,omitempty"`
}

// ReportUsage sets the function that returns this node's usage, which the web UI of every node shows.
func (e *Embedded) ReportUsage(usage func() console.Usage) { e.usage.Store(&usage) }

// usageNote returns this node's usage, and that of as many brokers without disks as fit into maxUsageBytes.
func (e *Embedded) usageNote() usageNote {
	n := usageNote{Zone: e.rack, Brokers: map[int32]*console.Usage{}}
	if usage := e.usage.Load(); usage != nil {
		n.Usage = new((*usage)())
		shortenToFit(n.Usage, n.Usage, maxOwnUsageBytes)
	}
	reports := e.sessions.Usage()
	room := maxUsageBytes
	for _, id := range slices.Sorted(maps.Keys(reports)) {
		usage := new(console.Usage)
		if json.Unmarshal([]byte(reports[id]), usage) != nil {
			continue
		}
		// In a large cluster, the totals of all brokers matter more than the details of some.
		text := shortenToFit(usage, usage, maxUsageBytes/len(reports))
		room -= max(len(text), minUsageBytes)
		if room >= 0 {
			n.Brokers[id] = usage
		}
	}
	return n
}

// describeCluster lists the nodes and brokers with their usage. It needs no leader. A node that does not respond is listed without
// usage.
func (e *Embedded) describeCluster(ctx context.Context) (*console.Cluster, error) {
	c := &console.Cluster{Brokers: []console.Broker{}}
	ofNodes := map[string]*console.Usage{}
	ofBrokers := map[int32]*console.Usage{}
	for id, text := range e.node.Notes(ctx) {
		var n usageNote
		_ = json.Unmarshal(text, &n) // a node that is silent has no usage
		c.Nodes = append(c.Nodes, console.Node{ID: id, Zone: n.Zone, Usage: n.Usage})
		ofNodes[id] = n.Usage
		maps.Copy(ofBrokers, n.Brokers)
	}
	slices.SortFunc(c.Nodes, func(a, b console.Node) int { return cmp.Compare(a.ID, b.ID) })
	_, err := e.node.View(ctx, raftnode.ReadOptions{Level: raftnode.Stale}, func(tx *store.ReadTx) error {
		return tx.Brokers(func(id int32, b *store.Broker) bool {
			one := console.Broker{ID: id, Name: b.NodeID, Diskless: b.Transient, Zone: b.Rack, Fenced: b.Fenced,
				Listeners: ops.BrokerListeners(b.Endpoints, b.TLSEndpoint), Usage: ofBrokers[id]}
			if !b.Transient {
				one.Usage = ofNodes[b.NodeID]
			}
			c.Brokers = append(c.Brokers, one)
			return true
		})
	})
	return c, err
}
