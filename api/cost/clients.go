package cost

import (
	"cmp"
	"maps"
	"slices"

	"github.com/cpnode/cpnode/api/console"
)

// maxClients are listed in an estimate.
const maxClients = 20

// Client is a client ID whose records cross zones, or may.
type Client struct {
	ClientID         string `json:"client_id" doc:"Empty also for the clients that a broker had no room to tell apart."`
	Zone             string `json:"zone" doc:"Empty if it is unknown."`
	ProducePerSecond int64  `json:"produce_bytes_per_second"`
	FetchPerSecond   int64  `json:"fetch_bytes_per_second"`
	Cents            int64  `json:"cents"`
	Cure             string `json:"cure"`
}

type clientKey struct{ id, zone string }

type clientRates struct {
	clientKey
	produced, fetched, crossing float64
	cure                        string
}

func (c *Cluster) addClient(r *rates, at process, f console.ClientFlow, ms int64, elsewhere float64) {
	key := clientKey{f.ClientID, f.Zone}
	if r.clients[key] == nil {
		r.clients[key] = &clientRates{clientKey: key, cure: c.cure(f.Zone, at.zone)}
	}
	if f.Zone != "" {
		elsewhere = 1
	}
	own := r.clients[key]
	own.produced += perSecond(f.Produced, ms)
	own.fetched += perSecond(f.Fetched, ms)
	own.crossing += elsewhere * perSecond(f.Produced+f.Fetched, ms)
}

func (c *Cluster) cure(clientZone, brokerZone string) string {
	switch {
	case brokerZone == "":
		return "Give every broker its `broker.rack`."
	case clientZone == "":
		return "Add its subnet to `client.subnet.zone.map`."
	case !slices.ContainsFunc(c.Brokers, func(b console.Broker) bool { return b.Zone == clientZone && !b.Fenced }):
		return "Run a broker in its zone, or correct the name of that zone."
	}
	return "Wait for its next metadata refresh. If it stays, give its zone an address of its own, and tell its zone by its subnet."
}

func (r *rates) busiestClients(prices Prices) []Client {
	sorted := slices.SortedFunc(maps.Values(r.clients), func(a, b *clientRates) int {
		return cmp.Or(cmp.Compare(b.crossing, a.crossing), cmp.Compare(a.id, b.id), cmp.Compare(a.zone, b.zone))
	})
	all := []Client{}
	for _, c := range sorted[:min(len(sorted), maxClients)] {
		all = append(all, Client{c.id, c.zone, rough(c.produced), rough(c.fetched), cents(prices.OfZones(c.crossing)), c.cure})
	}
	return all
}
