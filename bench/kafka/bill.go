package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/api/cost"
	"github.com/cpnode/cpnode/bench/internal/page"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/server/localcluster"
)

const (
	billRate      = 10.0 // MB/s
	billRetention = 3 * 24 * time.Hour
	// billMergeAge is merge.min.age.ms, so that merging is under way.
	billMergeAge = "5000"
	// replacedFor is how long an object stays after it was merged, and so does a segment of the archive.
	replacedFor = time.Hour
	// gp3Price is that of a GB for a month. Kafka's disks are taken to be full, and a node's to have 10 GB.
	gp3Price, nodeDiskBytes = 0.08, 10e9
	// fullObjectBytes is where a broker closes an object before its time.
	fullObjectBytes = 8 << 20
)

// billCounts is what a system did under a load.
type billCounts struct {
	phase
	counters
	zoneTraffic
	written, read int64 // records
	logGrowth     int64 // bytes, of all replicas
	valueBytes    int   // the size of a record's value; 0 means recordBytes
}

// megabytesOf returns the size of the values of so many records.
func (c billCounts) megabytesOf(records int64) float64 {
	return float64(records) * float64(cmp.Or(c.valueBytes, recordBytes)) / mega
}

// rate returns the MB/s of so many records in the counted period.
func (c billCounts) rate(records int64) float64 { return c.megabytesOf(records) / c.took.Seconds() }

// bill is a month without machines, in dollars.
type bill struct{ storage, requests, zones float64 }

func (b bill) total() float64 { return b.storage + b.requests + b.zones }

func (b bill) String() string { return fmt.Sprintf("$%s: %s", number(b.total()), b.breakdown()) }

func (b bill) breakdown() string {
	return fmt.Sprintf("storage %s, requests %s, zones %s", number(b.storage), number(b.requests), number(b.zones))
}

// billAt prices the counts as if so many MB/s had been written. All grows with the bytes, except the objects that brokers
// write, and their commits: those follow the clock until the objects are full.
func (c billCounts) billAt(rate float64) (b bill) {
	prices, seconds := cost.ListPrices(), c.took.Seconds()
	perSecond := func(n int64) float64 { return float64(n) / c.megabytesOf(c.written) * rate }
	if c.produced == 0 { // Apache Kafka
		b.zones = prices.OfZones(perSecond(c.clientsAcross + c.brokersAcross))
		b.storage = perSecond(c.logGrowth) * billRetention.Seconds() / cost.Gigabyte * gp3Price
		return b
	}
	kept, replaced := perSecond(int64(c.produced)), perSecond(max(c.billed.PutBytes-int64(c.produced), 0))
	b.storage = prices.OfStorage(kept*billRetention.Seconds()+replaced*replacedFor.Seconds()) + 3*nodeDiskBytes/cost.Gigabyte*gp3Price
	rewritten := c.Matching(func(key string) bool { return !isProduced(key) })
	puts := float64(c.billed.Puts+c.billed.Lists-rewritten.Puts) / seconds
	growth := max(perSecond(c.PutBytes-rewritten.PutBytes)/fullObjectBytes/puts, 1)
	gets := float64(c.billed.Gets+c.billed.Heads-rewritten.Gets) / seconds
	b.requests = prices.OfRequests(puts*growth+perSecond(rewritten.Puts), gets*growth+perSecond(rewritten.Gets))
	ofRecords := min(c.brokersAcross, int64(c.inline)*int64(len(zones)))
	b.zones = prices.OfZones(perSecond(c.clientsAcross+ofRecords) + float64(c.brokersAcross-ofRecords)/seconds*growth)
	return b
}

var plainBillLoad = billLoad{partitions: 100}

func monthlyBill(ctx context.Context, r *run) error {
	loads := []billLoad{plainBillLoad, {partitions: 100, lz4: true}, {partitions: 3}, {partitions: 3, lz4: true}}
	loads = size(r, loads, loads[:1])
	own, theirs, err := r.countBills(ctx, loads)
	if err == nil && r.kafka != "" {
		r.compareBills(loads, own, theirs)
		for _, load := range loads {
			r.publishBills(load, own[load], theirs[load])
		}
	}
	return err
}

// countBills counts each load on a new cluster of cpnode, and then all on one of Apache Kafka, if there is a script for it.
func (r *run) countBills(ctx context.Context, loads []billLoad) (own, theirs map[billLoad]billCounts, _ error) {
	r.setting("`client.subnet.zone.map`; `merge.min.age.ms=" + billMergeAge + "`; Java producers with their defaults and a member of one " +
		"group in each zone; JSON records; Apache Kafka's consumers set `client.rack`")
	own, theirs = map[billLoad]billCounts{}, map[billLoad]billCounts{}
	for _, load := range loads {
		err := r.onBilledNodes(ctx, func(ctx context.Context, p *peer) (err error) {
			own[load], err = p.countBill(ctx, load)
			return err
		})
		if err != nil {
			return nil, nil, err
		}
	}
	if r.kafka == "" {
		return own, nil, nil
	}
	env, err := r.wrapJava(rackScript)
	if err != nil {
		return nil, nil, err
	}
	err = r.onKafka(ctx, func(ctx context.Context, p *peer) (err error) {
		for _, load := range loads {
			if theirs[load], err = p.countBill(ctx, load); err != nil {
				return err
			}
		}
		return nil
	}, env)
	return own, theirs, err
}

// onBilledNodes is onNodes with what countBill needs: a subnet for each zone, and merging under way.
func (r *run) onBilledNodes(ctx context.Context, m measure) error {
	return r.onNodes(ctx, inSubnets, func(ctx context.Context, p *peer) error {
		for _, zone := range zones {
			if err := p.proxy(ctx, zone); err != nil {
				return err
			}
		}
		return m(ctx, p)
	}, "--merge.min.age.ms", billMergeAge)
}

func (r *run) compareBills(loads []billLoad, own, theirs map[billLoad]billCounts) {
	r.describe("the bill against Apache Kafka's")
	for _, load := range loads {
		a, b := own[load], theirs[load]
		share := func(rate float64) float64 { return a.billAt(rate).total() / b.billAt(rate).total() }
		switch {
		case load.lz4:
			r.note(load.String(), share(billRate), " times")
		case load.partitions > len(zones):
			r.atMost(load.String(), share(billRate), 1.0/7, " times")
			r.atMost(load.String()+", worked out for 100 MB/s", share(10*billRate), 1.0/20, " times")
		default:
			r.atMost(load.String(), share(billRate), 0.4, " times")
			r.atLeast(load.String()+", throughput", min(a.rate(a.written), billRate)/min(b.rate(b.written), billRate), sustainedShare, " times")
		}
	}
}

// publishBills records both bills of a load. The bill by client already has cpnode's figure for the plain load, so only Apache Kafka's
// figure is added there.
func (r *run) publishBills(load billLoad, own, kafka billCounts) {
	row := load.String()
	rate := billRate
	ownShortfall := shortfall(own.rate(own.written), billRate)
	kafkaShortfall := shortfall(kafka.rate(kafka.written), billRate)
	if load == plainBillLoad {
		r.publishBill("Java, 3, on "+kafkaName+kafkaShortfall, kafka.billAt(billRate))
		rate *= 10
		row += ", calculated for " + number(rate) + " MB/s"
	}
	r.publish(page.BillByLoad, row, "in the Raft log", fmt.Sprintf("%.0f %%", own.logShare()))
	r.publish(page.BillByLoad, row, cpnodeName, formatDollars(own.billAt(rate).total())+ownShortfall)
	r.publish(page.BillByLoad, row, kafkaName, formatDollars(kafka.billAt(rate).total())+kafkaShortfall)
}

// countBill runs a load, and counts once it is steady.
func (p *peer) countBill(ctx context.Context, load billLoad) (c billCounts, _ error) {
	topic, topicErr := p.createTopic(ctx, load.partitions, byDefault)
	admin, clientErr := p.client(anyZone)
	if err := errors.Join(topicErr, clientErr); err != nil {
		return c, err
	}
	defer admin.Close()
	var read atomic.Int64
	group, running := errgroup.WithContext(ctx)
	running, stop := context.WithCancel(running)
	group.Go(func() error { return p.runLoad(running, topic.Topic, load, &read) })
	group.Go(func() error {
		defer stop()
		err := localcluster.Eventually(running, "the first record", func() (bool, error) { return read.Load() > 0, nil })
		if err = errors.Join(err, sleep.For(running, p.billWarmUp(load))); err != nil {
			return err
		}
		c, err = p.countSteady(running, admin, topic.Topic, fmt.Sprint(load.partitions, "-", load.lz4), &read)
		return err
	})
	if err := group.Wait(); err != nil {
		return c, err
	}
	p.reportBill(load, c)
	return c, nil
}

// billWarmUp gives Apache Kafka's compiler more time where the rate is compared.
func (p *peer) billWarmUp(load billLoad) time.Duration {
	full := 15 * time.Second
	if load.flatOut && p.cluster == nil {
		full *= 2
	}
	return size(p.run, full, 5*time.Second)
}

// countSteady counts one phase of a load that is already running.
func (p *peer) countSteady(ctx context.Context, admin *kgo.Client, topic, phaseName string, read *atomic.Int64) (c billCounts, err error) {
	totals := func(sign int64) error {
		written, writtenErr := storedRecords(ctx, admin, topic)
		dirs, dirsErr := kadm.NewClient(admin).DescribeAllLogDirs(ctx, nil)
		c.written, c.read = c.written+sign*written, c.read+sign*read.Load()
		dirs.Each(func(dir kadm.DescribedLogDir) { c.logGrowth += sign * dir.Size() })
		return errors.Join(writtenErr, dirsErr)
	}
	c.counters, err = p.count(ctx, func() (err error) {
		c.phase, err = p.measure(ctx, phaseName, func() error {
			beforeErr := totals(-1)
			c.zoneTraffic, err = p.countTraffic(ctx, p.run.length(20*time.Second, 2*time.Second))
			return errors.Join(beforeErr, err, totals(1))
		})
		return err
	})
	return c, err
}

func (p *peer) reportBill(load billLoad, c billCounts) {
	r, written := p.run, float64(c.written)*recordBytes
	r.describe("the bill of %s: %s", p.name, load)
	if p.cluster != nil {
		r.withRequests(c.phase)
	}
	r.note("written", c.rate(c.written), " MB/s")
	r.note("read", c.rate(c.read), " MB/s")
	if across := 100 * ratio(c.clientsAcross, c.clients); p.cluster != nil {
		r.atMost("bytes of clients that cross zones", across, 1, " %")
		r.note("bytes through the log", c.logShare(), " %")
	} else {
		r.note("bytes of clients that cross zones", across, " %")
	}
	r.note("bytes between zones for a byte written", float64(c.clientsAcross+c.brokersAcross)/written, "")
	if load.flatOut {
		r.report("a month at that rate", c.billAt(c.rate(c.written)).String(), target{})
		return
	}
	r.report("a month at 10 MB/s", c.billAt(billRate).String(), target{})
	if load.partitions > len(zones) { // the log does not carry that much
		r.report("worked out for 100 MB/s", "$"+number(c.billAt(10*billRate).total()), target{})
	}
}
