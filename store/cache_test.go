package store

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheCacheKeepsTheRowsThatAreUsed(t *testing.T) {
	s, busy := openTest(t), TopicID{0xff}
	for round := range 40 {
		update(t, s, func(tx *WriteTx) {
			cache := tx.topics.staged
			require.LessOrEqual(t, len(cache.slots)+len(cache.older), fewRows)
			require.Equal(t, round > 0, cache.slots[busy] != nil || cache.older[busy] != nil, "round %d", round)
			topic, _, err := tx.Topic(busy)
			require.NoError(t, err)
			require.EqualValues(t, round, topic.CreatedAt)
			require.NoError(t, tx.PutTopic(busy, Topic{Name: "busy", Origin: OriginDiskless, CreatedAt: int64(round + 1)}))
			for i := range byte(100) {
				_, _, err := tx.Topic(TopicID{byte(round), i, 1})
				require.NoError(t, err)
			}
		})
	}
}
