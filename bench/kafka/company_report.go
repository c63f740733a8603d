package kafka

import (
	"fmt"
	"strings"

	"github.com/cpnode/cpnode/api/cost"
	"github.com/cpnode/cpnode/objectstore/s3sim"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/tables"
)

// tableFiles are the requests for keys in the folder of the tables.
func (c *companyRun) tableFiles() s3sim.Stats {
	return c.counts.billed.WithPrefix(tables.DefaultPrefix + "/")
}

// beyondTables omits the PUTs of table files and their bytes. The GETs of those files stay in.
func (c billCounts) beyondTables() billCounts {
	own := c.billed.WithPrefix(tables.DefaultPrefix + "/")
	c.billed.Puts -= own.Puts
	c.billed.PutBytes -= own.PutBytes
	c.Stats = c.billed.Matching(func(key string) bool { return !ops.IsArchiveKey(key) })
	return c
}

// monthly is the bill of a month with all nodes, without the tables' own PUTs and storage.
func (c *companyRun) monthly() bill { return c.beforeAbsence.beyondTables().billAt(c.rate) }

// wholePeriod prices the whole counted period at the rate of a month. It includes the absence of the node, so it serves only to compare
// the two clusters. The shorter period of monthly would miss most commits of the tables.
func (c *companyRun) wholePeriod() bill { return c.counts.beyondTables().billAt(c.rate) }

// hourlyCost returns the dollars for an hour of the requests and the cross-zone traffic between two cumulative counts.
func hourlyCost(from, to billCounts) bill {
	prices := cost.ListPrices()
	perSecond := func(before, after int64) float64 { return float64(after-before) / (to.took - from.took).Seconds() }
	puts := perSecond(from.billed.Puts+from.billed.Lists, to.billed.Puts+to.billed.Lists)
	gets := perSecond(from.billed.Gets+from.billed.Heads, to.billed.Gets+to.billed.Heads)
	crossZone := perSecond(from.clientsAcross+from.brokersAcross, to.clientsAcross+to.brokersAcross)
	hours := cost.Month.Hours()
	return bill{requests: prices.OfRequests(puts, gets) / hours, zones: prices.OfZones(crossZone) / hours}
}

// monthlyOfTables prices the tables' own PUTs, and the storage of their files for as long as the topics keep their records.
func (c *companyRun) monthlyOfTables() bill {
	prices := cost.ListPrices()
	own := c.tableFiles()
	return bill{
		storage:  prices.OfStorage(c.perSecond(own.PutBytes) * billRetention.Seconds()),
		requests: prices.OfRequests(c.perSecond(own.Puts), 0),
	}
}

func (c *companyRun) perSecond(n int64) float64 { return float64(n) / c.counts.took.Seconds() }

func (c *companyRun) report(r *run) {
	r.describe("%s MB/s, %d quiet topics, transactions, compaction and %d groups; a node is away for %.0f of %.0f s; %s",
		number(c.rate), c.quiet, c.groups, c.absence().Seconds(), c.counts.took.Seconds(), c.variant())
	c.reportLoad(r)
	c.reportBucket(r)
	r.noteLatency("produce", c.produce.all)
	r.noteLatency("commit of a transaction", c.commit.all)
	var peaks []string
	for _, node := range zones {
		peaks = append(peaks, number(float64(c.nodes.peakResident(node))/mebi))
	}
	figure := fmt.Sprintf("peak RSS of nodes %s (%s was away)", strings.Join(zones, "; "), c.awayID)
	r.report(figure, strings.Join(peaks, "; ")+" MiB", target{})
	r.note("nodes' CPU", c.counts.cpuPercent(), " % of a core")
}

// reportLoad shows that the load was the intended one.
func (c *companyRun) reportLoad(r *run) {
	const leastBesideBulk = 95
	r.atLeast("bulk records written", c.counts.rate(c.counts.written), sustainedShare*c.rate, " MB/s")
	sampled := fmt.Sprintf("of %s sampled quiet records, in an object with bulk records", number(c.placement.all))
	r.atLeast(sampled, 100*ratio(c.placement.besideBulk, c.placement.all), leastBesideBulk, " %")
	r.note("of those sampled, inline", 100*ratio(c.placement.inline, c.placement.all), " %")
	r.note("all bytes through the log", c.counts.logShare(), " %")
	ended := number(c.transactions.committed.Load()) + "; " + number(c.transactions.aborted.Load())
	r.report("transactions committed; aborted after an error", ended, target{})
	compacted := c.counts.billed.Matching(func(key string) bool { return strings.Contains(key, "/compacted/") })
	r.note("objects that compaction wrote", float64(compacted.Puts), "")
}

func (c *companyRun) reportBucket(r *run) {
	billed := c.counts.billed
	r.withRequests(phase{Stats: billed}).note("GETs", c.perSecond(billed.Gets), " a second")
	r.note("downloaded", c.perSecond(billed.GetBytes)/mega, " MB/s")
	r.note("in the bucket at the end", float64(c.bucketBytes)/cost.Gigabyte, " GB")
	c.reportHours(r)
	if !c.withTables {
		r.report("a month with all nodes", c.monthly().String(), target{})
		return
	}
	own := c.tableFiles()
	r.withRequests(phase{Stats: own}).note("GETs of table files", c.perSecond(own.Gets), " a second")
	r.report("the tables' own PUTs and storage", c.monthlyOfTables().String(), target{})
}

// reportHours omits storage, which the absence of a node does not change.
func (c *companyRun) reportHours(r *run) {
	show := func(figure string, b bill) {
		r.report(figure, fmt.Sprintf("$%s: requests %s, zones %s", number(b.total()), number(b.requests), number(b.zones)), target{})
	}
	show("an hour with all nodes", hourlyCost(billCounts{}, c.beforeAbsence.beyondTables()))
	show("an hour without a node", hourlyCost(c.beforeAbsence.beyondTables(), c.untilReturn.beyondTables()))
}

func compareCompanies(r *run, with, without *companyRun) {
	const maxAddedDollars = 50
	r.describe("%d tables, of which %d are upsert tables, against none", with.quiet, with.upserts)
	added := with.wholePeriod().total() - without.wholePeriod().total()
	r.atMost("added to a month, beyond the tables' own PUTs and storage", added, maxAddedDollars, " dollars")
	r.report("a month with all nodes, without the tables' own PUTs and storage", "$"+number(without.monthly().total()+added), target{})
	limit := with.tableLag().Seconds()
	r.atMost("largest age of a record that a table lacks", max(with.lag.aroundAbsence, with.lag.otherwise).Seconds(), limit, " s")
	r.atMost("the same around the node's absence", with.lag.aroundAbsence.Seconds(), limit, " s")
	r.atMost("the same at other times", with.lag.otherwise.Seconds(), limit, " s")
}
