package cost

import (
	"cmp"
	"maps"
	"slices"

	"github.com/cpnode/cpnode/api/console"
)

// maxClients is the most clients that an estimate lists.
const maxClients = 20

// Client describes a client ID whose records cross zones, or whose zone is unknown. Cure is advice on how to avoid that
// traffic.
type Client struct {
	ClientID         string `json:"client_id" doc:"Also empty for clients beyond the number that a broker can track individually."`
	Zone             string `json:"zone" doc:"Empty if it is unknown."`
	ProducePerSecond int64  `json:"produce_bytes_per_second"`
	FetchPerSecond   int64  `json:"fetch_bytes_per_second"`
	Cents            int64  `json:"cents"`
	Cure             string `json:"cure"`
}

type clientKey struct{ id, zone string }

// clientRates holds one client's bytes per second, summed over all brokers. crossZone is the part that is estimated to cross
// zones.
type clientRates struct {
	clientKey
	produced, fetched, crossZone float64
	advice                       string
}

// addClient adds to r the traffic f, which a broker reported for one client over ms milliseconds. crossZoneShare is the
// fraction that is assumed to cross zones if the client's zone is unknown.
func (c *Cluster) addClient(r *rates, broker process, f console.ClientFlow, ms int64, crossZoneShare float64) {
	key := clientKey{f.ClientID, f.Zone}
	if r.clients[key] == nil {
		r.clients[key] = &clientRates{clientKey: key, advice: c.zoneAdvice(f.Zone, broker.zone)}
	}
	// A broker reports a client with a known zone only if that zone differs from its own.
	if f.Zone != "" {
		crossZoneShare = 1
	}
	client := r.clients[key]
	client.produced += perSecond(f.Produced, ms)
	client.fetched += perSecond(f.Fetched, ms)
	client.crossZone += crossZoneShare * perSecond(f.Produced+f.Fetched, ms)
}

// zoneAdvice returns advice on how to keep a client's traffic within its zone.
func (c *Cluster) zoneAdvice(clientZone, brokerZone string) string {
	switch {
	case brokerZone == "":
		return "Give every broker its `broker.rack`."
	case clientZone == "" && c.hasRegionalSubnets():
		return "Add `diskless_az=ZONE` to the client's `client.id`, because this provider's subnets span zones."
	case clientZone == "":
		return "Add the client's subnet to `client.subnet.zone.map`."
	case !slices.ContainsFunc(c.Brokers, func(b console.Broker) bool { return b.Zone == clientZone && !b.Fenced }):
		return "Run a broker in the client's zone, or correct the name of that zone."
	}
	return "Wait for the client's next metadata refresh. If the traffic persists, give the client's zone its own address, and identify " +
		"the client's zone by its subnet."
}

// busiestClients returns up to maxClients clients, those with the most cross-zone traffic first.
func (r *rates) busiestClients(prices Prices) []Client {
	sorted := slices.SortedFunc(maps.Values(r.clients), func(a, b *clientRates) int {
		return cmp.Or(cmp.Compare(b.crossZone, a.crossZone), cmp.Compare(a.id, b.id), cmp.Compare(a.zone, b.zone))
	})
	all := []Client{}
	for _, c := range sorted[:min(len(sorted), maxClients)] {
		all = append(all, Client{
			ClientID:         c.id,
			Zone:             c.zone,
			ProducePerSecond: roundToTwoDigits(c.produced),
			FetchPerSecond:   roundToTwoDigits(c.fetched),
			Cents:            cents(prices.OfZones(c.crossZone)),
			Cure:             c.advice,
		})
	}
	return all
}

// omitsClients reports whether the process's report lists only some of its clients with cross-zone traffic.
func (p process) omitsClients() bool {
	return p.usage != nil && p.usage.Flows != nil && p.usage.Flows.MoreClients
}
