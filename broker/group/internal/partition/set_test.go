package partition

import (
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/cpnode/cpnode/store"
)

func randomSet(t *rapid.T) Set {
	return Of(rapid.SliceOf(rapid.Custom(func(t *rapid.T) Partition {
		id := rapid.ByteRange('a', 'c').Draw(t, "topic")
		return Partition{
			&Topic{store.TopicID{id}, string(id)}, rapid.Int32Range(0, 300).Draw(t, "number"), rapid.Int32Range(1, 200).Draw(t, "since"),
		}
	})).Draw(t, "partitions"))
}

func TestSets(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		a, b := randomSet(t), randomSet(t)
		both, onlyA, onlyB := Diff(a, b)
		require.True(t, Union(both, onlyA).Equal(a) && Union(onlyB, both).Equal(b))
		for _, p := range onlyA {
			_, found := b.Find(p.Log())
			require.False(t, found)
		}
		encoded := a.Encode(200)
		decoded, err := Decode(encoded, 200)
		require.NoError(t, err)
		require.ElementsMatch(t, a, decoded)
		require.LessOrEqual(t, len(encoded), a.Size())
		room := rapid.IntRange(0, a.Size()).Draw(t, "room")
		kept, revoked, _ := Diff(a.Within(room), b)
		require.LessOrEqual(t, kept.Size()+revoked.Size(), room)
		require.Len(t, a.Within(2*a.Size()), len(a))
		if len(encoded) > 0 {
			_, err = Decode(encoded[:len(encoded)-1], 200)
			require.Error(t, err)
		}
	})
}
