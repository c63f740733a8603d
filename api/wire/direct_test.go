package wire

import (
	"fmt"
	"math"
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api/internal/direct"
	_ "github.com/cpnode/cpnode/api/internal/direct/commits"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// These have the fields of the types with direct code, but no such code.
type (
	generalBatch  ops.CommitBatch
	generalResult ops.CommittedBatch
)

type listOf[T any] struct {
	Items []T `json:"items"`
}

var (
	usualBatch  = ops.PlainBatch(store.TopicID{1}, 300, 5).At(70_000, 200).Stamped(1<<40).From(9, 1, 2)
	usualResult = ops.CommittedBatch{TopicID: store.TopicID{1}, Error: ops.None, AssignedBaseOffset: 1 << 33, LogAppendTime: -1}
)

// addVariants adds a body for each field of a value, in which that one is unusual. So a new field is compared too.
func addVariants[T any](f *testing.F, usual T) {
	for i := range reflect.TypeFor[T]().NumField() {
		for _, n := range []int64{math.MaxInt64, math.MinInt32, -1, 100} {
			variant := usual
			switch field := reflect.ValueOf(&variant).Elem().Field(i); {
			case field.CanInt():
				field.SetInt(n)
			case field.Kind() == reflect.Bool:
				field.SetBool(true)
			case field.Kind() == reflect.String:
				field.SetString("text")
			default:
				field.Set(reflect.ValueOf(store.TopicID{0xab, byte(n)}))
			}
			data, err := Append(Msgpack, nil, listOf[T]{[]T{usual, variant, usual}})
			require.NoError(f, err)
			f.Add(data)
			f.Add(data[:len(data)-1])
		}
	}
}

func requireSameResults[Direct, General any](t *testing.T, data []byte) {
	for _, strict := range []bool{true, false} {
		var fast listOf[Direct]
		var general listOf[General]
		err := decode(Msgpack, data, &general, strict, Limits{})
		require.Equal(t, fmt.Sprint(err), fmt.Sprint(decode(Msgpack, data, &fast, strict, Limits{})))
		if err != nil {
			continue
		}
		require.Equal(t, fmt.Sprint(general), fmt.Sprint(fast))
		require.Equal(t, fmt.Sprint(Check(&general)), fmt.Sprint(Check(&fast)))
		for _, f := range []Format{JSON, Msgpack, MsgpackRaw} {
			require.Equal(t, fmt.Sprint(Append(f, nil, &general)), fmt.Sprint(Append(f, nil, &fast)))
		}
	}
}

func FuzzDirect(f *testing.F) {
	addVariants(f, generalBatch(usualBatch))
	addVariants(f, generalResult(usualResult))
	f.Fuzz(func(t *testing.T, data []byte) {
		requireSameResults[ops.CommitBatch, generalBatch](t, data)
		requireSameResults[ops.CommittedBatch, generalResult](t, data)
	})
}

func TestUsualValuesNeedNoReflection(t *testing.T) {
	for _, pointer := range []any{new(usualBatch), new(usualResult)} {
		v := reflect.ValueOf(pointer).Elem()
		p := planOf(v.Type())
		data, isUsual := new(direct.Walk).Run(direct.ToAppend, p.direct, v, nil)
		require.True(t, isUsual)
		decoded := reflect.New(v.Type())
		left, isUsual := new(direct.Walk).Run(direct.ToDecode, p.direct, decoded.Elem(), data)
		require.True(t, isUsual)
		require.Empty(t, left)
		require.Equal(t, pointer, decoded.Interface())
	}
}

func benchmarkRoundTrip[T any](b *testing.B, item T) {
	list := listOf[T]{make([]T, 100)}
	for i := range list.Items {
		list.Items[i] = item
	}
	for b.Loop() {
		require.NoError(b, Check(&list))
		data, err := Append(Msgpack, nil, &list)
		require.NoError(b, err)
		require.NoError(b, Decode(Msgpack, data, new(listOf[T]), Limits{}))
	}
}

func BenchmarkDirectBatches(b *testing.B)  { benchmarkRoundTrip(b, usualBatch) }
func BenchmarkGeneralBatches(b *testing.B) { benchmarkRoundTrip(b, generalBatch(usualBatch)) }

func TestLargeCommitIsEncodedWithoutRegrowing(t *testing.T) {
	request := &ops.CommitFileRequest{ObjectKey: "k"}
	for i := range int64(5000) {
		request.Batches = append(request.Batches, ops.PlainBatch(store.TopicID{1}, int32(i/50), 2).At(500*i, 500).From(1<<40+i%20, 0, 7))
	}
	allocations := func(batches int) float64 {
		part := *request
		part.Batches = part.Batches[:batches]
		return testing.AllocsPerRun(3, func() {
			_, err := Append(MsgpackRaw, nil, &part)
			require.NoError(t, err)
		})
	}
	require.LessOrEqual(t, allocations(5000), allocations(1)+2)
}
