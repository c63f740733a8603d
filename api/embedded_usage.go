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

// A note must fit into one message between nodes, so it has the reports of about 150 brokers.
const maxUsageBytes, leastUsageBytes = 96 << 10, 600

// usageNote is a node's part of it.
type usageNote struct {
	Zone    string                   `json:"zone,omitempty"`
	Usage   *console.Usage           `json:"usage,omitempty"`
	Brokers map[int32]*console.Usage `json:"brokers,omitempty"`
}

// ReportUsage has the web UI of every node show the result of usage for this one.
func (e *Embedded) ReportUsage(usage func() console.Usage) { e.usage.Store(&usage) }

func (e *Embedded) usageNote() usageNote {
	n := usageNote{Zone: e.rack, Brokers: map[int32]*console.Usage{}}
	if usage := e.usage.Load(); usage != nil {
		n.Usage = new((*usage)())
	}
	reports := e.sessions.Usage()
	room := maxUsageBytes
	for _, id := range slices.Sorted(maps.Keys(reports)) {
		usage := new(console.Usage)
		if json.Unmarshal([]byte(reports[id]), usage) != nil {
			continue
		}
		if len(reports[id]) > maxUsageBytes/len(reports) && usage.Flows != nil { // in a large cluster the totals matter more
			usage.Flows.Topics = nil
			usage.Flows.Clients = nil
		}
		text, _ := json.Marshal(usage) // strings and numbers
		if room -= max(len(text), leastUsageBytes); room >= 0 {
			n.Brokers[id] = usage
		}
	}
	return n
}

// describeCluster needs no leader. The usage of what does not answer is left out.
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
