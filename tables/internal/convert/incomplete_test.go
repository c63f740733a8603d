package convert

import (
	"encoding/binary"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/tables/internal/missed"
)

const keySchema = `{"type": "record", "name": "Key", "namespace": "shop", "fields": [{"name": "id", "type": "long"}]}`

func longKey(n int64) string { return string(binary.BigEndian.AppendUint64(nil, uint64(n))) }

// registerKeys registers two schemas of keys, whose ids are 1 and 2.
func (x *upsertTable) registerKeys(subject string) (encode func(record string) []byte) {
	x.subjects[1] = subject
	x.subjects[2] = subject
	x.register("AVRO", keySchema)
	return x.register("AVRO", keySchema)
}

// sendLongKeys sends four keys. The first two begin like the ids 1 and 2, and both decode to the same number.
func (x *upsertTable) sendLongKeys() {
	const sameVarint = 0x80_80_01
	for _, n := range []int64{1<<24 + sameVarint, 2<<24 + sameVarint, 1 << 24, 7} {
		x.produce(0, longKey(n), `{"n": 1}`)
	}
	require.NoError(x, x.round())
}

func TestALongKeyIsNotDecodedWithTheSchemaOfAnotherTopic(t *testing.T) {
	for _, subject := range []string{"customers-key", "customers-shop.Key"} {
		x := newLevel12Table(t, "json", true)
		x.registerKeys(subject)
		x.sendLongKeys()
		require.EqualValues(t, 4, x.totals.Rows)
		require.Equal(t, "0", x.report())
	}
}

func TestKeysOfAllThreeStrategiesAreComparedByValue(t *testing.T) {
	for _, subject := range []string{"orders-key", "shop.Key", "orders-shop.Key"} {
		x := newLevel12Table(t, "json", true)
		key := x.registerKeys(subject)(`{"id": 10000}`)
		x.produce(0, string(key), `{"n": 1}`)
		key[4] = 1 // the other schema
		x.produce(0, string(key), `{"n": 2}`)
		require.Equal(t, []string{"[2]"}, x.content("n"), subject)
		require.Equal(t, "0", x.report())
	}
}

func TestLongKeysThatASchemaMayHaveDecodedAreReportedUnlessKeysAreRaw(t *testing.T) {
	x := newLevel12Table(t, "json", true)
	x.registerKeys("shop.Key")
	x.sendLongKeys()
	require.Equal(t, "3 :numeric_key", x.report())

	x = newLevel12Table(t, "json", true)
	x.config["table.key.format"] = "raw"
	x.registerKeys("shop.Key")
	x.sendLongKeys()
	require.EqualValues(t, 4, x.totals.Rows)
	require.Equal(t, "0", x.report())
}

// audit commits the ledger of an audit.
func (x *upsertTable) audit() {
	x.current.Missed = missed.Ledger{} // an earlier release has counted none of this
	job := x.job()
	job.Table.Version = x.version
	job.Table.Totals = x.totals
	ledger, err := Audit(x.ctx, job)
	require.NoError(x, err)
	x.current.Missed = ledger.Within(x.totals.Rows)
}

func TestAnAuditFindsWhatAnEarlierReleaseHasNotCounted(t *testing.T) {
	x := newCountingTable(t)
	x.registerKeys("customers-key")
	x.sendLongKeys()
	require.EqualValues(t, 3, x.totals.Rows, "an existing table keeps the identities of its rows")
	x.produce(0, "", `{"n": 1}`)
	x.send(`{"N": 1}`, `{"id": 1, "ID": 2}`, `{"ID": 3}`)
	x.audit()
	require.Equal(t, "7 :numeric_key N:spelling :keyless", x.report())

	x = newLevel12Table(t, "bytes", false)
	x.send(`{"id": 1}`)
	x.send(string(x.register("AVRO", keySchema)(`{"id": 2}`)))
	x.audit()
	require.Equal(t, "1 :no_schema", x.report())
}

func TestRecordsWithoutASchemaAreCountedOnceOthersHaveOne(t *testing.T) {
	x := newLevel12Table(t, "bytes", false)
	x.send(`{"id": 1}`, `{"id": 2}`)
	require.Equal(t, "0", x.report())
	x.send(string(x.register("AVRO", keySchema)(`{"id": 3}`)), `{"id": 4}`, "")
	require.Equal(t, "3 :no_schema", x.report())

	x.config["table.format"] = "json"
	x.rewrite()
	require.Equal(t, "[1][2][3][4][<nil>]", x.sorted("id"))
	require.Equal(t, "0", x.report())
}

// event sends an event of Debezium from a database table. An id of 0 means no key.
func (x *upsertTable) event(op, source string, id int) {
	var key string
	if id != 0 {
		key = fmt.Sprintf(`{"id": %d}`, id)
	}
	snapshot := map[bool]string{true: "first", false: "true"}[id == 1]
	x.produce(0, key, fmt.Sprintf(`{"op": %q, "before": null, "after": {"id": %d}, "source": {"table": %q, "snapshot": %q}}`,
		op, id, source, snapshot))
}

func TestATruncationRemovesNoRowOfAnotherSource(t *testing.T) {
	x := newLevel12Table(t, "json", true)
	x.event("c", "eu", 1)
	x.event("t", "us", 0)
	require.Equal(t, "[1]", x.sorted("id"))
	require.Equal(t, "0", x.report(), "the truncated source had no rows")

	x.event("c", "us", 2)
	x.event("t", "us", 0)
	x.event("c", "us", 3)
	require.Equal(t, "[1][2][3]", x.sorted("id"))
	require.Equal(t, "3 us:truncate", x.report())

	x.event("t", "eu", 0)
	require.Equal(t, "[1][2][3]", x.sorted("id"))
	x.event("t", "us", 0)
	x.event("c", "eu", 4)
	require.Equal(t, "[4]", x.sorted("id"), "all sources are truncated")
	require.Equal(t, "0", x.report())
}

// expire deletes the records that a partition has so far.
func (x *upsertTable) expire(partition int) {
	p := &x.partitions[partition]
	if x.version > 0 {
		p.passed += int64(len(p.records)) - p.taken
	}
	p.taken = int64(len(p.records))
}

func TestAnExpiredSnapshotIsReportedUntilANewOneBegins(t *testing.T) {
	for _, isEmptyAtFirst := range []bool{false, true} {
		x := newLevel12Table(t, "json", true)
		x.event("r", "customers", 1)
		x.event("r", "customers", 2)
		x.expire(0)
		if isEmptyAtFirst {
			x.send()
		}
		x.event("u", "customers", 2)
		x.send()
		require.Equal(t, "2 :expired", x.report())
		x.event("r", "customers", 1)
		x.send()
		require.Equal(t, "0", x.report())
	}
}

func TestANewSnapshotInATopicThatWasEmptiedIsComplete(t *testing.T) {
	x := newLevel12Table(t, "json", true)
	x.event("r", "customers", 1)
	x.expire(0)
	x.send()
	x.event("r", "customers", 7)
	x.event("u", "customers", 7)
	x.send()
	require.Equal(t, "0", x.report())
}

func TestGapsAndRecordsWithoutKeysAreReported(t *testing.T) {
	x := newLevel12Table(t, "json", true)
	x.send(`{"n": 1}`)
	x.produce(0, "", `{"n": 2}`)
	x.send()
	require.Equal(t, "1 :keyless", x.report())
	x.produce(0, "lost", `{"n": 3}`)
	x.expire(0)
	x.send(`{"n": 4}`)
	x.send(`{"n": 5}`)
	x.rewrite()
	require.Equal(t, "2 :gap :keyless", x.report())
}

func TestCompactionAheadOfAnUpsertTableMattersOnlyIfTombstonesHaveExpired(t *testing.T) {
	const hourMs = 3_600_000
	x := newLevel12Table(t, "json", true)
	x.send(`{"n": 1}`)
	for waitedMs, want := range map[int64]int64{hourMs: 0, 25 * hourMs: 9} {
		job := x.job()
		since := job.Origin.Time.UnixMilli() - waitedMs
		job.Table.Version = 1
		job.Table.Totals = x.totals
		job.Table.CommittedAt = since
		job.Table.DeleteRetentionMs = 24 * hourMs
		job.Table.Partitions = []ops.TablePartition{
			{Offset: 1, EndOffset: 10, PendingSince: since, Passed: 9, GapFrom: 1, GapTo: 10, GapCompacted: true},
		}
		require.Equal(t, want, AbsentOf(job).Gaps)
	}
}

func TestATableOfAnEarlierReleaseAppliesOnlyTheTruncationOfItsOwnSource(t *testing.T) {
	for source, want := range map[string]string{"orders": "0", "orders_eu": "2 orders_eu:truncate"} {
		x := newCountingTable(t)
		x.event("c", source, 1)
		x.event("c", "orders", 2)
		x.send()
		x.audit()
		x.event("t", source, 0)
		x.send()
		require.Equal(t, want, x.report())
		require.Equal(t, want == "0", x.totals.Rows == 0)
	}
}
