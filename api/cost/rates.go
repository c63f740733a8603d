package cost

import (
	"slices"
	"time"

	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/store"
)

// rates holds the activity of all processes together, per second.
type rates struct {
	silent     int64 // the number of processes that have not reported
	puts, gets float64
	// metadata is the cross-zone traffic among nodes and brokers in bytes, without the records in the Raft log.
	metadata float64
	total    flow
	topics   map[store.TopicID]flow
	clients  map[clientKey]*clientRates
}

// flow holds the rates of records, per second.
type flow struct {
	// written counts all produced bytes, and batches their record batches.
	written, batches float64
	// These are cross-zone bytes by their cause: replication of the Raft log, clients in another zone, and clients whose zone is unknown.
	log, cross, unknown float64
}

func (f flow) betweenZones() float64 { return f.log + f.cross + f.unknown }

// plusScaled returns f + factor*more. A factor of -1 subtracts.
func (f flow) plusScaled(more flow, factor float64) flow {
	f.written += factor * more.written
	f.batches += factor * more.batches
	f.log += factor * more.log
	f.cross += factor * more.cross
	f.unknown += factor * more.unknown
	return f
}

// process is a node, or a broker without disks.
type process struct {
	name, zone string
	usage      *console.Usage
}

// isInOtherZone reports whether the traffic between two processes crosses zones. A process without a zone is assumed to be in a zone of
// its own.
func (p process) isInOtherZone(other process) bool {
	return p.name != other.name && (p.zone == "" || p.zone != other.zone)
}

// processes returns all nodes, followed by the brokers without disks. A node that has no zone gets the zone of its broker.
func (c *Cluster) processes() (all []process) {
	for _, n := range c.Nodes {
		all = append(all, process{n.ID, n.Zone, n.Usage})
	}
	for _, b := range c.Brokers {
		node := slices.IndexFunc(all[:len(c.Nodes)], func(p process) bool { return p.name == b.Name })
		switch {
		case b.Diskless:
			all = append(all, process{b.Name, b.Zone, b.Usage})
		case node >= 0 && all[node].zone == "":
			all[node].zone = b.Zone
		}
	}
	return all
}

// MeasuredPeriod returns the period that an estimate names, over which the topics' rates must be averaged too. It is 0 if no
// process has reported.
func (c *Cluster) MeasuredPeriod() time.Duration {
	var longestMs int64
	for _, p := range c.processes() {
		if p.usage != nil {
			longestMs = max(longestMs, p.usage.Long.Ms)
		}
	}
	return time.Duration(longestMs) * time.Millisecond
}

// sumRates adds up the usage reports of all processes, and converts them to rates.
func (c *Cluster) sumRates() *rates {
	r := &rates{topics: map[store.TopicID]flow{}, clients: map[clientKey]*clientRates{}}
	all := c.processes()
	nodes := all[:len(c.Nodes)]
	for _, p := range all {
		if p.usage == nil {
			r.silent++
			continue
		}
		long := p.usage.Long
		r.puts += perSecond(long.Put.Count+long.List.Count, long.Ms)
		r.gets += perSecond(long.Get.Count, long.Ms)
		c.addFlows(r, p, c.logCrossings(nodes, p))
		r.metadata += metadataRate(nodes, p)
	}
	return r
}

func perSecond(n, ms int64) float64 { return ratio(1000*float64(n), float64(ms)) }

// addFlows adds one process's record traffic to r, in total, by topic and by client. crossings is the number of zone
// boundaries that each byte crosses which this process sends through the Raft log.
func (c *Cluster) addFlows(r *rates, p process, crossings float64) {
	flows := p.usage.Flows
	if flows == nil { // the process has no broker
		return
	}
	crossZoneShare := c.assumedCrossZoneShare(p.zone)
	rate := func(f console.Flow) flow {
		return flow{
			written: perSecond(f.Bucket+f.Log, flows.Ms),
			batches: perSecond(f.Batches, flows.Ms),
			log:     crossings * perSecond(f.Log, flows.Ms),
			cross:   perSecond(f.CrossZone, flows.Ms),
			unknown: crossZoneShare * perSecond(f.UnknownZone, flows.Ms),
		}
	}
	r.total = r.total.plusScaled(rate(flows.Total), 1)
	for _, t := range flows.Topics {
		r.topics[t.TopicID] = r.topics[t.TopicID].plusScaled(rate(t.Flow), 1)
	}
	for _, client := range flows.Clients {
		c.addClient(r, p, client, flows.Ms, crossZoneShare)
	}
}

// logCrossings returns how many times a byte in the Raft log crosses a zone boundary, on its way from the writer to the
// leader and from there to the other nodes.
func (c *Cluster) logCrossings(nodes []process, writer process) (crossings float64) {
	if len(nodes) == 0 {
		return 0
	}
	leader := nodes[max(slices.IndexFunc(nodes, func(n process) bool { return n.name == c.LeaderID }), 0)]
	for _, p := range append([]process{writer}, nodes...) {
		if p.isInOtherZone(leader) {
			crossings++
		}
	}
	return crossings
}

// assumedCrossZoneShare estimates the fraction of the clients of unknown zone that are outside a broker's zone. It assumes
// that they are distributed like the unfenced brokers, or evenly over three zones if the broker has no zone.
func (c *Cluster) assumedCrossZoneShare(zone string) float64 {
	if zone == "" {
		return 2.0 / 3
	}
	var others, all float64
	for _, b := range c.Brokers {
		if !b.Fenced {
			all++
		}
		if !b.Fenced && b.Zone != zone {
			others++
		}
	}
	return ratio(others, all)
}
