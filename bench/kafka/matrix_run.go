package kafka

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/server/localcluster"
)

// matrixRun is the measurement of one row on its cluster.
type matrixRun struct {
	*peer
	row       matrixRow
	startedAt time.Time // when the nodes were started
	topic     string
	admin     *kgo.Client
	processes []*roundsProducer // of the producers, one for each zone
	read      atomic.Int64      // records
	fetched   batchCounter
}

// batchCounter counts the record batches that consumers fetch, and their records. Brokers serve a record batch as its producer sent it,
// so this gives the mean size of the batches for every client library and every release of cpnode.
type batchCounter struct{ batches, records atomic.Int64 }

var _ kgo.HookFetchBatchRead = (*batchCounter)(nil)

func (c *batchCounter) OnFetchBatchRead(_ kgo.BrokerMetadata, _ string, _ int32, batch kgo.FetchBatchMetrics) {
	c.batches.Add(1)
	c.records.Add(int64(batch.NumRecords))
}

// takeRecordsPerBatch returns the mean since the last call.
func (c *batchCounter) takeRecordsPerBatch() float64 {
	return ratio(c.records.Swap(0), c.batches.Swap(0))
}

func (row matrixRow) measure(ctx context.Context, r *run) error {
	m := &matrixRun{row: r.matrix.apply(row)}
	// The client is installed first, because idle time of the nodes would be part of the period of their estimate.
	if err := installClient(ctx, row.client.program); err != nil {
		return err
	}
	r.setting(fmt.Sprintf("%s, JSON records of %d bytes; `merge.min.age.ms=%s`", row.client.program, row.valueBytes, billMergeAge))
	for _, setting := range slices.Concat(m.row.zoneLoad().settings, m.row.topicConfig) {
		r.setting("`" + setting + "`")
	}
	return r.onNodes(ctx, m.prepare, m.runOn, "--merge.min.age.ms", billMergeAge)
}

// prepare places the nodes and the stateless brokers in their zones.
func (m *matrixRun) prepare(p *peer) {
	m.peer = p
	for _, n := range p.cluster.Nodes {
		placeInZone(n, n.ID)
	}
	if m.row.stateless {
		withoutKafkaPorts(p)
	}
	p.adjustBroker = func(b *localcluster.Node, zone string) {
		placeInZone(b, zone)
		b.Flags = append(b.Flags, "--merge.min.age.ms", billMergeAge)
	}
	m.startedAt = time.Now()
}

func (m *matrixRun) runOn(ctx context.Context, p *peer) (err error) {
	if m.row.stateless {
		if err := p.addBrokers(ctx, zones); err != nil {
			return err
		}
	}
	topic, err := p.createTopicWith(ctx, matrixPartitions, m.topicConfigs())
	if err != nil {
		return err
	}
	m.topic = topic.Topic
	if m.admin, err = p.client(anyZone); err != nil {
		return err
	}
	tasks, running := errgroup.WithContext(ctx)
	running, stop := context.WithCancel(running)
	for _, zone := range zones {
		tasks.Go(func() error { return p.consumeInZone(running, zone, m.topic, &m.read, kgo.WithHooks(&m.fetched)) })
	}
	tasks.Go(func() error {
		defer stop()
		defer m.stopProducers()
		if err := m.startProducers(running); err != nil {
			return err
		}
		return m.countAndReport(running)
	})
	return tasks.Wait()
}

// topicConfigs includes the retention that the bill assumes, because `cpnode cost` projects the storage from it.
func (m *matrixRun) topicConfigs() map[string]*string {
	configs := map[string]*string{"retention.ms": new(fmt.Sprint(billRetention.Milliseconds()))}
	for _, pair := range m.row.topicConfig {
		key, value, _ := strings.Cut(pair, "=")
		configs[key] = &value
	}
	return configs
}

// startProducers starts the process of each zone, and returns when each has had a record acknowledged.
func (m *matrixRun) startProducers(ctx context.Context) error {
	valuesFile, err := m.writeValues(m.topic, jsonRecordsOfSize(distinctRecords, m.row.valueBytes))
	if err != nil {
		return err
	}
	m.processes = make([]*roundsProducer, len(zones))
	var starting errgroup.Group
	for i, zone := range zones {
		starting.Go(func() (err error) {
			at := roundsEndpoint{zone: zone, bootstrap: m.addrs[i], topic: m.topic, valuesFile: valuesFile}
			m.processes[i], err = m.row.zoneLoad().start(ctx, at)
			return err
		})
	}
	return starting.Wait()
}

func (m *matrixRun) stopProducers() {
	for _, process := range m.processes {
		if process != nil {
			process.stop()
		}
	}
}

// collectLatencies returns the produce latencies of all zones since the last call.
func (m *matrixRun) collectLatencies() (all latencies, _ error) {
	for _, process := range m.processes {
		took, err := process.collect()
		if err != nil {
			return nil, err
		}
		all = append(all, took...)
	}
	return all, nil
}

// countAndReport waits for the load to become steady, counts one phase, and then compares the estimate while the load continues.
func (m *matrixRun) countAndReport(ctx context.Context) error {
	if err := sleep.For(ctx, m.billWarmUp(billLoad{})); err != nil {
		return err
	}
	if _, err := m.collectLatencies(); err != nil {
		return err
	}
	m.fetched.takeRecordsPerBatch()
	duringWarmUp := m.bucket.Stats() // the phase resets the bucket's counts

	var steady billCounts
	idlePercent, err := idlePercentDuring(func() (err error) {
		steady, err = m.countSteady(ctx, m.admin, m.topic, "steady", &m.read)
		return err
	})
	if err != nil {
		return err
	}
	steady.valueBytes = m.row.valueBytes
	result := matrixResult{row: m.row, steady: steady, recordsPerBatch: m.fetched.takeRecordsPerBatch(), idlePercent: idlePercent}
	if result.produce, err = m.collectLatencies(); err != nil {
		return err
	}
	if steady.produced == 0 {
		return errors.New("the brokers have stored nothing")
	}
	result.report(m.run)
	result.publish(m.run)

	estimate, err := m.estimateCost(ctx)
	if err != nil {
		return err
	}
	sinceStart, err := m.countSinceStart(ctx, duringWarmUp)
	if err != nil {
		return err
	}
	m.run.reportEstimate(estimate, sinceStart)
	return nil
}
