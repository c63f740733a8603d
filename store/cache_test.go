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
			require.LessOrEqual(t, len(cache.slots)+len(cache.older), smallCacheRows)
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

// Every transaction moves or drops tails, so appends and cuts meet them in both generations.
func TestAFewTailsServeManyLogs(t *testing.T) {
	const most = 6
	for seed := range uint64(4) {
		w, keptOlder := newWorld(t, seed, 9), 0
		for range 400 {
			update(t, w.s, func(tx *WriteTx) {
				tx.cache.evictTails(most)
				require.LessOrEqual(t, len(tx.cache.tails)+len(tx.cache.olderTails), most+most/2)
				keptOlder += len(tx.cache.olderTails)
				p := w.logs[w.rand.IntN(len(w.logs))]
				if w.rand.IntN(3) == 0 {
					w.trim(tx, p, w.rand.IntN(1+len(p.batches)))
				}
				w.commit(tx, 1+w.rand.IntN(3))
				w.verify(&tx.ReadTx, p)
			})
		}
		require.Positive(t, keptOlder)
		view(t, w.s, func(tx *ReadTx) {
			for _, p := range w.logs {
				w.verify(tx, p)
			}
		})
	}
}
