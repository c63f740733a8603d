package kafka

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api/cost"
	"github.com/cpnode/cpnode/objectstore/s3sim"
)

func TestMatrixRowsAreSelectableByName(t *testing.T) {
	selectWorks := func(only string) []work {
		selected, err := Options{Only: only, More: CheckoutWorks()}.selectWorks()
		require.NoError(t, err)
		return selected
	}
	require.Len(t, selectWorks("matrix"), 22)
	require.Len(t, selectWorks("matrix-java-60-keys,matrix-java-60-keys-stateless,matrix-tuned-sarama-3-keys-linger25"), 3)
	require.Len(t, selectWorks("matrix,matrix-tuned"), len(matrixWorks()), "a duplicate name would be rejected")
}

func TestScaledRowKeepsTheRateOfEachProducer(t *testing.T) {
	for _, row := range slices.Concat(defaultRows(), tunedRows()) {
		for _, producers := range []int{0, 3, 15, 60} {
			load := matrixOptions{producers: producers}.apply(row).zoneLoad()
			bytesPerSecond := float64(load.records*row.valueBytes) / load.period.Seconds()
			require.InEpsilon(t, billRate*mega/float64(row.producers), bytesPerSecond/float64(load.instances), 0.001, row.name())
		}
	}
}

func TestRunningProducers(t *testing.T) {
	row := matrixRow{client: librdkafkaClient, fleet: manyProducers, hasKeys: true}
	require.Equal(t, librdkafkaClient.maxKeyed, row.runningProducers())
	require.Equal(t, 60, matrixOptions{producers: 60}.apply(row).runningProducers())
	row.fleet = fewProducers
	require.Equal(t, 3, matrixOptions{producers: 60}.apply(row).runningProducers())
}

func TestMatrixOptions(t *testing.T) {
	row := matrixRow{client: idempotentLibrdkafka, fleet: fewProducers, producerConfig: []string{"linger.ms=100"}}
	load := matrixOptions{producerConfig: []string{"linger.ms=5"}}.apply(row).zoneLoad()
	require.Equal(t, []string{idempotence, "linger.ms=100", "linger.ms=5"}, load.settings, "the command line comes last")

	require.ErrorContains(t, Options{TopicConfig: []string{"diskless.latency"}}.Validate(), "KEY=VALUE")
	for _, producers := range []int{-3, 4, 63} {
		require.ErrorContains(t, Options{Producers: producers}.Validate(), "--producers")
	}
}

// quarterOfTheLoad returns 10 s of 2.5 MB/s in records of 200 bytes, with 12 PUTs and 0.5 MB of cross-zone traffic per second.
func quarterOfTheLoad(recordsPerBatch float64) matrixResult {
	steady := billCounts{written: 125_000, valueBytes: 200, produced: 25e6}
	steady.brokersAcross = 5e6
	steady.took = 10 * time.Second
	steady.billed = s3sim.Stats{Puts: 120, PutBytes: 25e6}
	steady.Stats = steady.billed
	row := matrixRow{client: javaClient, fleet: manyProducers, hasKeys: true, maxProducers: 15}
	return matrixResult{row: row, steady: steady, recordsPerBatch: recordsPerBatch}
}

func TestExtrapolationOfAScaledRow(t *testing.T) {
	result := quarterOfTheLoad(2.5)
	require.InDelta(t, 20_000, result.fullBatchRate(), 1e-6)
	require.InDelta(t, 100, result.crossZoneBytesPerBatch(), 1e-6)
	full := result.fullBill()
	require.InDelta(t, 59.6+2.4, full.storage, 0.1, "storage grows with the rate")
	require.InDelta(t, 155.5, full.requests, 0.1, "PUTs follow the commit interval")
	require.InDelta(t, 103.7, full.zones, 0.1, "metadata grows with the record batches")
}

func TestMatrixTargetsAndTheirExceptions(t *testing.T) {
	result := quarterOfTheLoad(2.5)
	require.Equal(t, "met", result.costTarget().result())
	require.Equal(t, "met", result.crossZoneTarget().result())

	result.steady.brokersAcross *= 4
	require.True(t, result.costTarget().missed)
	require.True(t, result.crossZoneTarget().missed)

	result.row.client = idempotentLibrdkafka
	require.Zero(t, result.costTarget())
	require.Zero(t, result.crossZoneTarget())

	result.row.hasKeys = false
	require.True(t, result.costTarget().missed)
	require.Zero(t, result.crossZoneTarget())

	singleRecords := quarterOfTheLoad(1)
	require.Zero(t, singleRecords.costTarget(), "50,000 record batches a second")
	require.Equal(t, "met", singleRecords.crossZoneTarget().result())
}

func TestEstimateIsComparedAtTheCountedRate(t *testing.T) {
	counts := quarterOfTheLoad(1).steady // storage 17.3, requests 155.5 and zones 25.9 make $198.7
	for cents, wantMissed := range map[int64]bool{16_000: true, 17_000: false, 22_000: false, 23_000: true} {
		r := &run{table: &table{}}
		r.reportEstimate(cost.Estimate{Bill: cost.Bill{Cents: cents}}, counts)
		require.Equal(t, wantMissed, r.table.rows[2].target.missed, r.table.rows)
	}
}

func TestSmallJSONRecordsAreValid(t *testing.T) {
	for _, record := range jsonRecordsOfSize(100, manyProducers.valueBytes) {
		require.Len(t, record, manyProducers.valueBytes)
		require.True(t, json.Valid(record), string(record))
	}
}
