package ops

import (
	"fmt"
	"math"
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/vmihailenco/msgpack/v5"

	"github.com/cpnode/cpnode/store"
)

// generalBatch has the fields of a batch, but no direct code.
type generalBatch CommitBatch

type batchList[T any] struct{ Batches []T }

func readLogged[T any](data []byte) (list batchList[T], left int, err error) {
	in := &input{data: data}
	r := logReader{dec: msgpack.NewDecoder(in), in: in}
	err = r.value(reflect.ValueOf(&list).Elem())
	return list, in.Len(), err
}

// batchesWithEachField has a batch for each field, in which that one is unusual. So a new field is compared too.
func batchesWithEachField(t testing.TB) (batches []generalBatch) {
	for i := range reflect.TypeFor[CommitBatch]().NumField() {
		for _, n := range []int64{math.MaxInt64, math.MinInt32, 100} {
			b := PlainBatch(store.TopicID{1}, 300, 5).At(70_000, 200).Stamped(1<<40).From(9, 1, 2)
			switch field := reflect.ValueOf(&b).Elem().Field(i); {
			case field.CanInt():
				field.SetInt(n)
			case field.Kind() == reflect.Bool:
				field.SetBool(true)
			case field.Kind() == reflect.String:
				field.SetString("text")
			default:
				require.IsType(t, store.TopicID{}, field.Interface())
			}
			batches = append(batches, generalBatch(b))
		}
	}
	return batches
}

func FuzzDirectBatches(f *testing.F) {
	require.Equal(f, usualBatchFields, firstFields(reflect.TypeFor[CommitBatch]()))
	for _, b := range batchesWithEachField(f) {
		data, err := asLogged(&batchList[generalBatch]{[]generalBatch{b, b}})
		require.NoError(f, err)
		f.Add(data)
		f.Add(data[:len(data)-1])
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		general, generalLeft, generalErr := readLogged[generalBatch](data)
		direct, directLeft, directErr := readLogged[CommitBatch](data)
		require.Equal(t, fmt.Sprint(generalErr), fmt.Sprint(directErr))
		if generalErr != nil {
			return
		}
		require.Equal(t, generalLeft, directLeft)
		for i, b := range general.Batches {
			require.Equal(t, CommitBatch(b), direct.Batches[i])
		}
		want, err := asLogged(&general)
		require.NoError(t, err)
		got, err := asLogged(&direct)
		require.NoError(t, err)
		require.Equal(t, want, got)
	})
}
