package kafka

import (
	"bytes"
	"encoding/json"
	"math"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/bench/internal/procstat"
	"github.com/cpnode/cpnode/objectstore/s3sim"
)

// Real processes run here: times vary, so only counts are asserted.
func TestQuickRun(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: builds cpnode and starts three nodes")
	}
	profiles := t.TempDir()
	var out strings.Builder
	report, err := Run(t.Context(), Options{Quick: true, Only: "tail,idle-consumers", Profiles: profiles, Objects: t.TempDir()})
	require.NoError(t, err)
	require.NoError(t, report.WriteMarkdown(&out))
	require.Regexp(t, `read in the two others \| written \|.* \| [1-9][\d,]* \| [1-9]\d* \|\n`, out.String(), "GETs and PUTs")
	require.Equal(t, 2, strings.Count(out.String(), "| records that arrive | 100 % | all | met |"), out.String())
	require.Contains(t, out.String(), "| peak anonymous memory of a broker | tail |")
	saved, err := filepath.Glob(filepath.Join(profiles, "tail-live-*"))
	require.NoError(t, err)
	require.Len(t, saved, 2*len(zones))
}

func TestQuickBill(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: builds cpnode and starts three nodes")
	}
	if _, err := exec.LookPath("ss"); err != nil {
		t.Skip("counting traffic needs ss of iproute2")
	}
	report, err := Run(t.Context(), Options{Quick: true, Only: "bill", More: CheckoutWorks(), Objects: t.TempDir()})
	require.NoError(t, err)
	require.Contains(t, report.Rows, Row{Work: "the bill of cpnode: 100 partitions", Figure: "bytes of clients that cross zones",
		Measured: report.Rows[2].Measured, Target: "≤ 1 %"})
}

func TestSetSelectsItsWorks(t *testing.T) {
	selected, err := Options{Only: "tail,scrub", More: CheckoutWorks()}.selectWorks()
	require.NoError(t, err)
	require.Len(t, selected, 3)
	for only, want := range map[string]string{
		"java-defaults":    "java-defaults needs --kafka",
		"scrub-read,scrub": `"scrub-read" is named twice`,
		"tail,":            `unknown work ""`,
	} {
		require.ErrorContains(t, Options{Only: only, More: CheckoutWorks()}.Validate(), want)
	}
}

func TestBillOfKnownCounts(t *testing.T) {
	records := recordsIn(100)
	kafka := billCounts{written: records, logGrowth: 300e6, clientsAcross: 50e6, brokersAcross: 200e6}
	require.InDelta(t, 622+1296, kafka.billAt(10).total(), 1)

	own := billCounts{written: records, produced: 100e6, took: 10 * time.Second}
	own.billed = s3sim.Stats{Puts: 120, PutBytes: 100e6}
	own.Stats = own.billed
	require.InDelta(t, 59.6+2.4+155.5, own.billAt(10).total(), 0.1)
	require.InDelta(t, 155.5, own.billAt(100).requests, 0.1, "the objects are just not full")
	require.InDelta(t, 1545, own.billAt(1000).requests, 1)
}

func TestJSONRecordsCompressThreefold(t *testing.T) {
	encoder, err := zstd.NewWriter(nil)
	require.NoError(t, err)
	records := jsonRecords(16)
	require.True(t, json.Valid(records[0]))
	batch := bytes.Join(records, nil)
	require.Len(t, batch, 16<<10)
	require.InDelta(t, 3, ratio(len(batch), len(encoder.EncodeAll(batch, nil))), 0.1)
}

func TestVerifier(t *testing.T) {
	record := func(offset int64, s stamp) *kgo.Record {
		r := &kgo.Record{Offset: offset, Value: make([]byte, recordBytes)}
		s.encode(r.Value)
		return r
	}
	for name, c := range map[string]struct {
		second *kgo.Record
		ok     bool
	}{
		"next":             {record(1, stamp{sequence: 1}), true},
		"other producer":   {record(1, stamp{producer: 1}), true},
		"duplicate":        {record(1, stamp{}), false},
		"lost":             {record(1, stamp{sequence: 2}), false},
		"gap in offsets":   {record(2, stamp{sequence: 1}), false},
		"other partition":  {record(1, stamp{sequence: 1, partition: 1}), false},
		"unknown producer": {record(1, stamp{producer: 2}), false},
		"truncated":        {&kgo.Record{Offset: 1}, false},
	} {
		v := newVerifier(2, 2)
		_, err := v.check(record(0, stamp{}))
		require.NoError(t, err)
		_, err = v.check(c.second)
		require.Equal(t, c.ok, err == nil, "%s: %v", name, err)
	}
}

func TestUnmeasuredFiguresMiss(t *testing.T) {
	require.False(t, atMost(flow{delivery: latencies{time.Millisecond}}.deliveryP99(), 900, "").missed)
	require.True(t, atMost(flow{delivery: latencies{time.Millisecond}, missing: 1}.deliveryP99(), 900, "").missed)
	require.True(t, atMost(ratio(0, 0), 1.25, "").missed)
	require.True(t, atLeast(math.NaN(), 200, "").missed)
	inMemory := flow{used: make([]procstat.Usage, 3), produce: latencies{time.Millisecond}}
	require.True(t, atMost(inMemory.diskAmplification(), 1.5, "").missed)
	inMemory.used[1].Written, inMemory.used[2].Written = 2*recordBytes, recordBytes
	require.InDelta(t, 2, inMemory.diskAmplification(), 1e-9, "the highest node counts")
}

func TestRowsLevelOff(t *testing.T) {
	for wantMissed, rowsAt := range map[bool]func(second int) int{
		false: func(second int) int { return 1000 * min(second, 11+(second-1)%10) }, // a merge every 10 s
		true:  func(second int) int { return 1000*second - 500*max(0, second-10) },  // half is merged
	} {
		var rows series
		for second := 1; second <= 120; second++ {
			rows = append(rows, point{time.Duration(second) * time.Second, float64(rowsAt(second))})
		}
		r := &run{table: &table{}}
		r.reportMerging(phase{}, rows, 10*time.Second)
		require.Equal(t, wantMissed, r.table.rows[1].target.missed, r.table.rows[1])
	}
}

func TestMonthlyCost(t *testing.T) {
	measured := phase{billed: s3sim.Stats{Puts: 4, Gets: 10}, took: time.Second}
	require.InDelta(t, 51.84+10.368, measured.monthlyCost(), 1e-6)
}
