package cost

import (
	"slices"

	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/store"
)

// rates are what all processes do in a second.
type rates struct {
	billed             bool // the object store is one that has prices
	measuredMs, silent int64
	puts, gets         float64
	total              flow
	topics             map[store.TopicID]flow
	clients            map[clientKey]*clientRates
}

// flow is bytes a second: those written, and those that cross zones, by their cause.
type flow struct{ written, log, cross, unknown float64 }

func (f flow) betweenZones() float64 { return f.log + f.cross + f.unknown }

func (f flow) plus(more flow, times float64) flow {
	return flow{f.written + times*more.written, f.log + times*more.log, f.cross + times*more.cross, f.unknown + times*more.unknown}
}

// process is a node, or a broker without disks.
type process struct {
	name, zone string
	usage      *console.Usage
}

// processes begins with the nodes.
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

func (c *Cluster) measure() *rates {
	r := &rates{topics: map[store.TopicID]flow{}, clients: map[clientKey]*clientRates{}}
	all := c.processes()
	for _, p := range all {
		if p.usage == nil {
			r.silent++
			continue
		}
		long := p.usage.Long
		r.billed = r.billed || !slices.Contains([]string{"none", "directory", "memory"}, p.usage.Store)
		r.measuredMs = max(r.measuredMs, long.Ms)
		r.puts += perSecond(long.Put.Count+long.List.Count, long.Ms)
		r.gets += perSecond(long.Get.Count, long.Ms)
		c.addFlows(r, p, c.logCrossings(all[:len(c.Nodes)], p))
	}
	return r
}

func perSecond(n, ms int64) float64 { return share(1000*float64(n), float64(ms)) }

func (c *Cluster) addFlows(r *rates, p process, crossings float64) {
	flows := p.usage.Flows
	long := p.usage.Long
	if flows == nil { // release 0.3.0
		flows = &console.Flows{Ms: long.Ms, Total: console.Flow{Bucket: long.ProducedBytes - long.InlineBytes, Log: long.InlineBytes}}
	}
	elsewhere := c.shareElsewhere(p.zone)
	rate := func(f console.Flow) flow {
		return flow{written: perSecond(f.Bucket+f.Log, flows.Ms), log: crossings * perSecond(f.Log, flows.Ms),
			cross: perSecond(f.CrossZone, flows.Ms), unknown: elsewhere * perSecond(f.UnknownZone, flows.Ms)}
	}
	r.total = r.total.plus(rate(flows.Total), 1)
	for _, t := range flows.Topics {
		r.topics[t.TopicID] = r.topics[t.TopicID].plus(rate(t.Flow), 1)
	}
	for _, client := range flows.Clients {
		c.addClient(r, p, client, flows.Ms, elsewhere)
	}
}

// logCrossings is how often a byte in the log crosses zones: from its writer to the leader, and on to the other nodes. What
// has no zone is taken to have one of its own.
func (c *Cluster) logCrossings(nodes []process, writer process) (crossings float64) {
	if len(nodes) == 0 {
		return 0
	}
	leader := nodes[max(slices.IndexFunc(nodes, func(n process) bool { return n.name == c.LeaderID }), 0)]
	for _, p := range append([]process{writer}, nodes...) {
		if p.name != leader.name && (p.zone == "" || p.zone != leader.zone) {
			crossings++
		}
	}
	return crossings
}

// shareElsewhere is the part of the clients of unknown zone that is taken to be in another one: they are spread like the
// brokers, or over three zones if the broker has none.
func (c *Cluster) shareElsewhere(zone string) float64 {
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
	return share(others, all)
}
