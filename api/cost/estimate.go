package cost

import (
	"cmp"
	"math"
	"slices"

	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/api/survey"
)

// Estimate is the next 30 days without machines, if the present rates last. Amounts are rounded to two digits, so parts may
// not add up.
type Estimate struct {
	Ready      bool  `json:"ready" doc:"false while the first overview scan is running; the other fields are not yet valid."`
	Priced     bool  `json:"priced" doc:"false if records are kept in a directory or in memory, and no price was given. All cents are 0 then."`
	MeasuredMs int64 `json:"measured_ms" doc:"The period that the rates were measured over."`
	Silent     int64 `json:"silent" doc:"Nodes and brokers that have not reported, and are left out."`

	Bill    Bill     `json:"bill"`
	Items   []Item   `json:"items"`
	Topics  []Topic  `json:"topics" doc:"The most expensive first, among the 1,000 largest."`
	Clients []Client `json:"clients" doc:"Those that move most between zones, or whose zone is unknown."`
}

// Bill is an amount by its causes.
type Bill struct {
	Cents        int64 `json:"cents"`
	StorageCents int64 `json:"storage_cents"`
	RequestCents int64 `json:"request_cents"`
	ZoneCents    int64 `json:"zone_cents"`
}

// Item is one line of the bill.
type Item struct {
	Cause  string `json:"cause" doc:"storage, requests or zones."`
	Title  string `json:"title"`
	Amount int64  `json:"amount" doc:"Mean bytes stored, requests in 30 days, or bytes between zones in 30 days."`
	Cents  int64  `json:"cents"`
}

// The causes of items.
const (
	Storage  = "storage"
	Requests = "requests"
	Zones    = "zones"
)

// Topic is what one topic costs.
type Topic struct {
	TopicName      string `json:"topic_name"`
	BytesPerSecond int64  `json:"bytes_per_second"`
	MonthBytes     int64  `json:"month_bytes" doc:"Its mean size over the next 30 days."`
	Bill           Bill   `json:"bill"`
}

// Cluster is what an estimate is made from.
type Cluster struct {
	console.Cluster
	LeaderID string
	Overview survey.Overview
	// DeadBytes are in objects, and belong to no topic any more.
	DeadBytes int64
}

// dollars is a Bill before rounding.
type dollars struct{ storage, requests, zones float64 }

func (d dollars) total() float64 { return d.storage + d.requests + d.zones }

func (d dollars) bill() Bill {
	return Bill{cents(d.total()), cents(d.storage), cents(d.requests), cents(d.zones)}
}

func cents(dollars float64) int64 { return rough(100 * dollars) }

// rough keeps two digits: rates of a few minutes say no more about a month.
func rough(n float64) int64 {
	const most = 1 << 53 // that JavaScript reads exactly
	if !(n >= 0.5) {
		return 0
	}
	unit := math.Pow(10, max(math.Floor(math.Log10(n))-1, 0))
	return int64(min(math.Round(n/unit)*unit, most))
}

// Estimate prices the cluster, and lists up to limit topics. Without prices it takes the list prices, if the store has any.
func (c *Cluster) Estimate(given *Prices, limit int) Estimate {
	r := c.measure()
	prices := *cmp.Or(given, new(ListPrices()))
	e := Estimate{Ready: c.Overview.SurveyedAt >= 0, Priced: given != nil || r.billed, MeasuredMs: r.measuredMs, Silent: r.silent}
	if !e.Priced {
		prices = Prices{}
	}
	stored := float64(c.Overview.MonthBytes)
	dead := float64(c.DeadBytes)
	month := Month.Seconds()
	e.Items = []Item{
		{Storage, "Records", rough(stored), cents(prices.OfStorage(stored))},
		{Storage, "Dead bytes not yet deleted", rough(dead), cents(prices.OfStorage(dead))},
		{Requests, "PUT and LIST requests", rough(r.puts * month), cents(prices.OfRequests(r.puts, 0))},
		{Requests, "GET requests", rough(r.gets * month), cents(prices.OfRequests(0, r.gets))},
		{Zones, "Records through the log", rough(r.total.log * month), cents(prices.OfZones(r.total.log))},
		{Zones, "Clients in another zone", rough(r.total.cross * month), cents(prices.OfZones(r.total.cross))},
		{Zones, "Clients of unknown zone", rough(r.total.unknown * month), cents(prices.OfZones(r.total.unknown))},
	}
	all := dollars{prices.OfStorage(stored + dead), prices.OfRequests(r.puts, r.gets), prices.OfZones(r.total.betweenZones())}
	e.Bill = all.bill()
	e.Topics = c.topics(r, prices, all.requests, limit)
	e.Clients = r.busiestClients(prices)
	return e
}

// topics charges each topic its own storage and traffic between zones. Objects are shared, so requests are divided by the
// bytes written. Brokers name only their busiest topics: the others divide the remaining traffic by what they write.
func (c *Cluster) topics(r *rates, prices Prices, requests float64, limit int) []Topic {
	rest := r.total
	restWritten := float64(c.Overview.BytesPerSecond)
	for _, t := range c.Overview.Topics {
		if own, named := r.topics[t.TopicID]; named {
			rest = rest.plus(own, -1)
			restWritten = restWritten - float64(t.BytesPerSecond)
		}
	}
	exact := map[string]float64{}
	all := []Topic{}
	for _, t := range c.Overview.Topics {
		own, named := r.topics[t.TopicID]
		if !named {
			own = flow{}.plus(rest, share(float64(t.BytesPerSecond), restWritten))
		}
		d := dollars{
			prices.OfStorage(float64(t.MonthBytes)), requests * share(own.written, r.total.written), prices.OfZones(own.betweenZones()),
		}
		exact[t.TopicName], all = d.total(), append(all, Topic{t.TopicName, t.BytesPerSecond, t.MonthBytes, d.bill()})
	}
	slices.SortStableFunc(all, func(a, b Topic) int { return cmp.Compare(exact[b.TopicName], exact[a.TopicName]) })
	return all[:min(len(all), limit)]
}

func share(part, whole float64) float64 {
	if whole <= 0 {
		return 0
	}
	return part / whole
}
