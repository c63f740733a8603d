package kafka

import (
	"fmt"

	"github.com/cpnode/cpnode/api/cost"
	"github.com/cpnode/cpnode/bench/internal/page"
)

// The targets of the matrix.
const (
	maxMonthlyDollars = 450
	// maxPricedBatchRate is the number of record batches per second up to which maxMonthlyDollars applies.
	maxPricedBatchRate = 25_000
	// maxCrossZoneBytesPerBatch applies to many producers with keys, whose record batches are so small that metadata dominates.
	maxCrossZoneBytesPerBatch = 130
)

// matrixResult is the steady phase of a row.
type matrixResult struct {
	row             matrixRow
	steady          billCounts
	recordsPerBatch float64
	produce         latencies
	idlePercent     float64 // of the machine's cores
}

// batches returns the number of record batches that the producers wrote.
func (m matrixResult) batches() float64 { return float64(m.steady.written) / m.recordsPerBatch }

// fullBatchRate returns the record batches per second at billRate.
func (m matrixResult) fullBatchRate() float64 {
	return m.batches() / m.steady.megabytesOf(m.steady.written) * billRate
}

// fullBill returns the cost of a month at billRate, which further producers with the same rate would reach.
//
// Such producers add record batches, so the metadata between brokers grows with the rate too. Its small constant part is scaled with it,
// which overstates the cost of a scaled row.
func (m matrixResult) fullBill() bill {
	c := m.steady
	full := c.billAt(billRate)
	crossZonePerMB := float64(c.clientsAcross+c.brokersAcross) / c.megabytesOf(c.written)
	full.zones = cost.ListPrices().OfZones(crossZonePerMB * billRate)
	return full
}

// needsRaftLog reports whether the client cannot write through the bucket with a useful latency. Idempotent librdkafka allows five
// record batches in flight, and keys spread its records over all partitions.
func (row matrixRow) needsRaftLog() bool {
	return row.client.name == idempotentLibrdkafka.name && row.hasKeys
}

func (m matrixResult) costTarget() target {
	if m.row.needsRaftLog() || m.fullBatchRate() > maxPricedBatchRate {
		return target{}
	}
	return atMost(m.fullBill().total(), maxMonthlyDollars, " dollars")
}

func (m matrixResult) crossZoneBytesPerBatch() float64 {
	return float64(m.steady.brokersAcross) / m.batches()
}

func (m matrixResult) crossZoneTarget() target {
	hasManyKeyedProducers := m.row.fleet == manyProducers && m.row.hasKeys
	if !hasManyKeyedProducers || m.row.needsRaftLog() {
		return target{}
	}
	return atMost(m.crossZoneBytesPerBatch(), maxCrossZoneBytesPerBatch, " bytes")
}

func (m matrixResult) report(r *run) {
	c := m.steady
	atFullRate := "at 10 MB/s"
	if running := m.row.runningProducers(); running < m.row.producers {
		r.describe("%s, scaled down to %d of %d producers", r.work.name, running, m.row.producers)
		atFullRate = "extrapolated to 10 MB/s"
	}
	r.withRequests(c.phase).report("write path", fmt.Sprintf("%s (%s %% inline)", c.path(), number(c.logShare())), target{})
	r.atLeast("written", c.rate(c.written), sustainedShare*m.row.offeredRate(), " MB/s")
	r.note("read", c.rate(c.read), " MB/s")
	r.noteLatency("produce", m.produce)
	r.note("record batches "+atFullRate, m.fullBatchRate(), " a second")
	r.report("cross-zone traffic of brokers and nodes for a batch", number(m.crossZoneBytesPerBatch())+" bytes", m.crossZoneTarget())
	cpuPerBatch := float64(c.cpu.Microseconds()) / m.batches()
	cpu := fmt.Sprintf("%s µs; %s %% of a core", number(cpuPerBatch), number(c.cpuPercent()))
	r.report("CPU of brokers and nodes for a batch; in total", cpu, target{})
	r.note("idle time of the machine", m.idlePercent, " %")
	r.atMost("bytes of clients that cross zones", 100*ratio(c.clientsAcross, c.clients), 1, " %")
	r.report("a month "+atFullRate, m.fullBill().String(), m.costTarget())
}

// minIdlePercent is the idle time of the machine below which BENCHMARKS.md marks a row as short of CPU.
const minIdlePercent = 10

func (m matrixResult) publish(r *run) {
	c := m.steady
	row := fmt.Sprint(libraryTitle(m.row.client.name), ", ", m.row.producers)
	if running := m.row.runningProducers(); running < m.row.producers {
		row += fmt.Sprintf(" (%d)", running)
	}
	if m.row.hasKeys {
		row += " with keys"
	}
	r.publish(page.BillByClient, row, "in the Raft log", fmt.Sprintf("%.0f %%", c.logShare()))
	p50 := m.produce.formatQuantile(0.5) + shortfall(c.rate(c.written), m.row.offeredRate())
	if m.idlePercent < minIdlePercent {
		p50 += " †"
	}
	r.publish(page.BillByClient, row, "p50", p50)
	r.publish(page.BillByClient, row, "cores", fmt.Sprintf("%.2f", c.cpuPercent()/100))
	r.publish(page.BillByClient, row, "batches a second", number(m.fullBatchRate()))
	r.publishBill(row, m.fullBill())
}
