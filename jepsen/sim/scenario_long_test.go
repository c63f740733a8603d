package sim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/jepsen/progress/verify"
)

// A calm seed is judged most strictly, so most must be.
func TestScenariosWithBrokers(t *testing.T) {
	const seeds = 400
	kinds := map[Kind]bool{}
	calm := 0
	for seed := range uint64(seeds) {
		s := GenerateLong(seed)
		require.Equal(t, s, GenerateLong(seed))
		if s.isCalm() {
			calm++
		}
		for _, f := range s.Faults {
			kinds[f.Kind] = true
			require.Less(t, f.Node, s.Nodes+s.Diskless)
			require.True(t, f.Node >= Leader || f.Kind.isOfBucket(), f.String())
		}
	}
	require.InDelta(t, seeds*3/5, calm, seeds/10)
	require.Len(t, kinds, len(weights)+len(bucketKinds)+len(fencingKinds)+len([]Kind{Join, Leave, Lose, BucketReplica}))
}

func seconds(begin, end time.Duration) verify.Span {
	return verify.Span{Begin: begin * time.Second, End: end * time.Second}
}

func TestEpisodesJoinOnlyFaultsWithoutTimeToRecover(t *testing.T) {
	all := episodes([]disturbance{
		{Kind: Stop, Span: seconds(0, 8)},
		{Kind: BucketFails, Node: All, Span: seconds(10, 40)},
		{Kind: Power, Span: seconds(50, 51)},
		{Kind: Stop, Span: seconds(60, 68)},
		{Kind: BucketSlow, Span: seconds(100, 110)},
		{Kind: Transfer, Span: seconds(105, 106)},
	})
	outage := verify.Expectation{Outage: true}
	require.Equal(t, []verify.Episode{
		{Name: "stop", Fault: seconds(0, 8), Watched: seconds(0, 10)},
		{Name: "bucket fails", Want: verify.Expectation{NoHealthyBucket: true}, Fault: seconds(10, 40), Watched: seconds(10, 50)},
		{Name: "power", Want: outage, Fault: seconds(50, 68), Watched: seconds(50, 100)},
		{Name: "bucket slow", Want: outage, Fault: seconds(100, 110), Watched: seconds(100, 105)},
	}, all)
}
