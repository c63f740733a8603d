package cost

import (
	"cmp"
	"math"
	"slices"

	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/api/survey"
	"github.com/cpnode/cpnode/store"
)

// Estimate is the projected cost of the next 30 days at the current rates, excluding machines. Amounts are rounded to two
// significant digits, so the parts may not add up to the total.
type Estimate struct {
	Ready      bool  `json:"ready" doc:"false while the first overview scan is running; the other fields are not yet valid."`
	Priced     bool  `json:"priced" doc:"false if records are kept in a directory or in memory, and no price was given. All costs are then 0."`
	MeasuredMs int64 `json:"measured_ms" doc:"The period that the rates were measured over."`
	Silent     int64 `json:"silent" doc:"Nodes and brokers that have not reported, and are omitted."`

	Bill    Bill     `json:"bill"`
	Items   []Item   `json:"items"`
	Topics  []Topic  `json:"topics" doc:"The most expensive first."`
	Clients []Client `json:"clients" doc:"The clients with the most cross-zone traffic, or whose zone is unknown."`
	Scrub   Item     `json:"scrub,omitzero" doc:"The cost of one scrub period at the current size. The bill includes these requests only while the scrub runs."`

	MatchingTopics int64 `json:"matching_topics,omitzero" doc:"The length of topics without offset and limit; absent = 0."`
	MoreClients    bool  `json:"more_clients,omitzero" doc:"Further clients have such traffic. The bill includes their traffic."`

	MostBatches []TopicBatches `json:"most_batches,omitzero" default:"[]" doc:"Topics with 1,000 batches a second or more."`

	ScrubRetrieval Item   `json:"scrub_retrieval,omitzero" doc:"What a cold storage class adds to one period of a scrub. Not in the bill."`
	Provider       string `json:"provider,omitzero" doc:"The object store's provider: aws, google, azure or other; absent for a directory."`
	PriceWarning   string `json:"price_warning,omitzero" doc:"Only if the bill uses AWS prices for another provider's object store."`
}

// Bill is a total cost, and its breakdown by cause.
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
	Amount int64  `json:"amount" doc:"Mean bytes stored, requests in 30 days, or cross-zone bytes in 30 days."`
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
	MonthBytes     int64  `json:"month_bytes" doc:"The topic's mean size over the next 30 days."`
	Bill           Bill   `json:"bill"`
}

// Cluster holds the input of an estimate.
type Cluster struct {
	console.Cluster
	LeaderID string
	Overview survey.Overview
	// DeadBytes counts the bytes that are still stored in objects, but no longer belong to any topic.
	DeadBytes int64
	// TableBytes counts the data files in the current snapshots of all Iceberg tables.
	TableBytes    int64
	GrowingTables GrowingTables
	// Objects counts those with records, and the files of tables.
	Objects int64
	// ObjectBytes is the present size of the objects that have records.
	ObjectBytes int64
}

// dollars is a Bill before rounding.
type dollars struct{ storage, requests, zones float64 }

func (d dollars) total() float64 { return d.storage + d.requests + d.zones }

func (d dollars) bill() Bill {
	return Bill{cents(d.total()), cents(d.storage), cents(d.requests), cents(d.zones)}
}

func cents(dollars float64) int64 { return roundToTwoDigits(100 * dollars) }

// roundToTwoDigits rounds n to an integer with two significant digits, because rates that were measured over a few minutes
// predict a month no better. It returns 0 for a negative number or NaN.
func roundToTwoDigits(n float64) int64 {
	const most = 1 << 53 // JavaScript represents integers exactly up to here
	if !(n >= 0.5) {
		return 0
	}
	unit := math.Pow(10, max(math.Floor(math.Log10(n))-1, 0))
	return int64(min(math.Round(n/unit)*unit, most))
}

// Estimate computes the cluster's cost, and lists the most expensive topics, up to limit. If given is nil, it uses
// ListPrices, unless no process has an object store that charges for its use; then all prices are 0.
func (c *Cluster) Estimate(given *Prices, limit int) Estimate {
	r := c.sumRates()
	prices := *cmp.Or(given, new(ListPrices()))
	e := Estimate{Ready: c.Overview.SurveyedAt >= 0, Provider: c.provider(), Silent: r.silent}
	e.Priced = given != nil || e.Provider != ""
	e.MeasuredMs = c.MeasuredPeriod().Milliseconds()
	if !e.Priced {
		prices = Prices{}
	}
	stored := float64(c.Overview.MonthBytes)
	dead := float64(c.DeadBytes)
	tables := float64(c.TableBytes)
	month := Month.Seconds()
	e.Items = []Item{
		{Storage, "Records", roundToTwoDigits(stored), cents(prices.OfStorage(stored))},
		{Storage, "Dead bytes not yet deleted", roundToTwoDigits(dead), cents(prices.OfStorage(dead))},
	}
	if tables > 0 { // their requests are among those of the brokers
		e.Items = append(e.Items, Item{Storage, "Tables at their current size", roundToTwoDigits(tables), cents(prices.OfStorage(tables))})
	}
	growth := c.tableGrowth()
	if growth > 0 {
		e.Items = append(e.Items, Item{Storage, "Growth of tables", roundToTwoDigits(growth), cents(prices.OfStorage(growth))})
	}
	e.Items = append(e.Items, []Item{
		{Requests, "PUT and LIST requests", roundToTwoDigits(r.puts * month), cents(prices.OfRequests(r.puts, 0))},
		{Requests, "GET requests", roundToTwoDigits(r.gets * month), cents(prices.OfRequests(0, r.gets))},
		{Zones, "Records through the log", roundToTwoDigits(r.total.log * month), cents(prices.OfZones(r.total.log))},
		{Zones, "Clients in another zone", roundToTwoDigits(r.total.cross * month), cents(prices.OfZones(r.total.cross))},
		{Zones, "Clients of unknown zone", roundToTwoDigits(r.total.unknown * month), cents(prices.OfZones(r.total.unknown))},
		{Zones, "Cross-zone metadata", roundToTwoDigits(r.metadata * month), cents(prices.OfZones(r.metadata))},
	}...)
	all := dollars{
		storage:  prices.OfStorage(stored + dead + tables + growth),
		requests: prices.OfRequests(r.puts, r.gets),
		zones:    prices.OfZones(r.total.betweenZones() + r.metadata),
	}
	e.Bill = all.bill()
	objects := float64(c.Objects)
	e.Scrub = Item{Requests, "One period of a scrub", roundToTwoDigits(objects), cents(prices.OfRequests(0, objects/month))}
	scrubbed := float64(c.ObjectBytes) + tables
	e.ScrubRetrieval = Item{Storage, "Retrieval fees of a scrub", roundToTwoDigits(scrubbed), cents(scrubbed / Gigabyte * prices.Retrieval)}
	flows := c.topicFlows(r)
	e.Topics = c.topicCosts(r, flows, prices, all.requests, limit)
	e.MostBatches = c.topicsWithMostBatches(r, flows, prices, limit)
	e.Clients = r.busiestClients(prices)
	e.MoreClients = len(r.clients) > len(e.Clients) || slices.ContainsFunc(c.processes(), process.omitsClients)
	return e
}

// topicFlows returns the traffic of each topic of the overview. Brokers report only their busiest topics individually. The remaining
// traffic is divided among the other topics in proportion to their write rates.
func (c *Cluster) topicFlows(r *rates) map[store.TopicID]flow {
	rest := r.total
	restWritten := float64(c.Overview.BytesPerSecond)
	for _, t := range c.Overview.Topics {
		if own, named := r.topics[t.TopicID]; named {
			rest = rest.plusScaled(own, -1)
			restWritten -= float64(t.BytesPerSecond)
		}
	}
	flows := make(map[store.TopicID]flow, len(c.Overview.Topics))
	for _, t := range c.Overview.Topics {
		own, named := r.topics[t.TopicID]
		if !named {
			own = flow{}.plusScaled(rest, ratio(float64(t.BytesPerSecond), restWritten))
		}
		flows[t.TopicID] = own
	}
	return flows
}

// topicCosts returns the most expensive topics, up to limit. Each topic is charged for its own storage and cross-zone
// traffic. Topics share objects, so requests, the total cost of all requests, is divided in proportion to the bytes written.
func (c *Cluster) topicCosts(r *rates, flows map[store.TopicID]flow, prices Prices, requests float64, limit int) []Topic {
	type ranked struct {
		index int
		dollars
	}
	ranking := make([]ranked, len(c.Overview.Topics))
	for i, t := range c.Overview.Topics {
		own := flows[t.TopicID]
		ranking[i] = ranked{i, dollars{
			storage:  prices.OfStorage(float64(t.MonthBytes)),
			requests: requests * ratio(own.written, r.total.written),
			zones:    prices.OfZones(own.betweenZones() + r.metadataOf(own)),
		}}
	}
	slices.SortFunc(ranking, func(a, b ranked) int { return cmp.Or(cmp.Compare(b.total(), a.total()), a.index-b.index) })
	topics := make([]Topic, min(len(ranking), limit))
	for i := range topics {
		t := &c.Overview.Topics[ranking[i].index]
		topics[i] = Topic{t.TopicName, t.BytesPerSecond, t.MonthBytes, ranking[i].bill()}
	}
	return topics
}

// ratio returns part/whole, or 0 if whole is not positive.
func ratio(part, whole float64) float64 {
	if whole <= 0 {
		return 0
	}
	return part / whole
}
