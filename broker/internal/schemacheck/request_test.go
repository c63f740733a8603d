package schemacheck

import (
	"context"
	"errors"
	"math"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch/batchtest"
	"github.com/cpnode/cpnode/internal/kafka/schemaid"
)

// counted is a registry that has the id 1, and counts its calls.
type counted struct {
	lookups, syncs int
	syncErr        error
}

func (c *counted) Known(_ schemaid.Rule, frame []byte) int {
	c.lookups++
	if id, rest := schemaid.Cut(frame); id.Number == 1 {
		return len(frame) - len(rest)
	}
	return 0
}

func (c *counted) Sync(context.Context) error {
	c.syncs++
	return c.syncErr
}

func (c *counted) Verify(_ context.Context, rule schemaid.Rule, frame []byte) (bool, error) {
	return c.Known(rule, frame) > 0, nil
}

// settle validates a batch of 200 records, whose values value gives.
func settle(t *testing.T, r *Request, registry schemaid.Registry, value func(i byte) []byte) ([]Invalid, error) {
	const count = 200
	batch := batchtest.Of(count, func(b *kmsg.RecordBatch) {
		b.Records = nil
		for i := range byte(count) {
			record := kmsg.Record{OffsetDelta: int32(i), Value: value(i)}
			record.Length = int32(len(record.AppendTo(nil)) - 1)
			b.Records = record.AppendTo(b.Records)
		}
	})
	check := New(registry, "orders", map[string]string{"confluent.value.schema.validation": "true"})
	_, err := batch.ValidateWith(math.MinInt64, math.MaxInt64, math.MaxInt64, &check.Inspection)
	require.NoError(t, err)
	invalid, _, err := r.Settle(t.Context(), check)
	return invalid, err
}

func knownID(i byte) []byte  { return []byte{0, 0, 0, 0, 1, i} }
func wrongIDs(i byte) []byte { return []byte{0, 0, 0, 1, i} }

func TestLookupsAreBounded(t *testing.T) {
	registry := &counted{}
	var request Request
	invalid, err := settle(t, &request, registry, knownID)
	require.NoError(t, err)
	require.Empty(t, invalid)
	require.Equal(t, &counted{lookups: 1}, registry)

	invalid, err = settle(t, &request, registry, func(byte) []byte { return []byte("plain text") })
	require.NoError(t, err)
	require.Len(t, invalid, maxDoubts)
	require.Equal(t, &counted{lookups: 1}, registry)

	for range 3 {
		invalid, err = settle(t, &request, registry, wrongIDs)
		require.NoError(t, err)
		require.Len(t, invalid, maxDoubts)
	}
	require.Equal(t, &counted{lookups: 1 + 3*2*maxDoubts, syncs: 1}, registry)
}

func TestAFailedSyncIsNoVerdict(t *testing.T) {
	registry := &counted{syncErr: errors.New("no leader")}
	var request Request
	for range 2 {
		invalid, err := settle(t, &request, registry, wrongIDs)
		require.ErrorIs(t, err, registry.syncErr)
		require.Empty(t, invalid)
	}
	require.Equal(t, 1, registry.syncs)
	_, err := settle(t, &request, registry, knownID)
	require.NoError(t, err)
	_, err = settle(t, new(Request), nil, knownID)
	require.ErrorIs(t, err, errNoRegistry)
}

func TestATopicWithoutValidationHasNoCheck(t *testing.T) {
	config := map[string]string{"confluent.value.schema.validation": "false"}
	require.Zero(t, testing.AllocsPerRun(10, func() {
		if New(nil, "orders", config) != nil {
			t.Error("it has one")
		}
	}))
}
