package assignor

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// randomGroup has any owners, also members that do not subscribe.
func randomGroup(t *rapid.T, subscriptions int) *Group {
	g := &Group{Members: rapid.SliceOfN(rapid.IntRange(0, subscriptions-1), 1, 12).Draw(t, "members")}
	g.Owners = rapid.SliceOfN(rapid.SliceOfN(rapid.Int32Range(Nobody, int32(len(g.Members)-1)), 0, 20), 1, 6).Draw(t, "owners")
	for range subscriptions {
		topics := rapid.SliceOfDistinct(rapid.IntRange(0, len(g.Owners)-1), rapid.ID).Draw(t, "topics")
		g.Subscriptions = append(g.Subscriptions, slices.Sorted(slices.Values(topics)))
	}
	return g
}

func (g *Group) subscribers(topic int) (members []int32) {
	for m, s := range g.Members {
		if slices.Contains(g.Subscriptions[s], topic) {
			members = append(members, int32(m))
		}
	}
	return members
}

// counts leaves out partitions whose owners do not subscribe.
func (g *Group) counts() []int {
	counts := make([]int, len(g.Members))
	for topic, owners := range g.Owners {
		for _, m := range owners {
			if slices.Contains(g.subscribers(topic), m) {
				counts[m]++
			}
		}
	}
	return counts
}

// assigned runs an assignor, checks what holds for both, and returns the owners from before.
func assigned(t *rapid.T, g *Group, assign func(*Group)) (before []int32) {
	before = slices.Concat(g.Owners...)
	assign(g)
	for topic, owners := range g.Owners {
		for _, m := range owners {
			require.True(t, slices.Contains(g.subscribers(topic), m) || m == Nobody && len(g.subscribers(topic)) == 0,
				"topic %d has %d", topic, m)
		}
	}
	after := slices.Concat(g.Owners...)
	assign(g)
	require.Equal(t, after, slices.Concat(g.Owners...), "a result stays as it is")
	return before
}

func TestUniformLeavesNoSubscriberWithTwoFewer(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		g := randomGroup(t, rapid.IntRange(1, 6).Draw(t, "subscriptions"))
		assigned(t, g, Uniform)
		counts := g.counts()
		for topic, owners := range g.Owners {
			for _, other := range g.subscribers(topic) {
				for _, m := range owners {
					require.Less(t, counts[m], counts[other]+2, "topic %d, members %d and %d", topic, m, other)
				}
			}
		}
	})
}

func TestUniformMovesAsFewAsPossible(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		g := randomGroup(t, 1)
		had := g.counts()
		before := assigned(t, g, Uniform)
		has := g.counts()
		require.LessOrEqual(t, slices.Max(has)-slices.Min(has), 1)
		// Most stay if the larger counts go to those who had more.
		slices.Sort(had)
		slices.Sort(has)
		possible, stayed := 0, 0
		for i := range had {
			possible += min(had[i], has[i])
		}
		for i, m := range slices.Concat(g.Owners...) {
			if m != Nobody && m == before[i] {
				stayed++
			}
		}
		require.Equal(t, possible, stayed)
	})
}

func TestUniformGivesANewMemberOfEachTopic(t *testing.T) {
	g := &Group{Subscriptions: [][]int{{0, 1}}, Members: []int{0, 0}, Owners: [][]int32{{0, 0, 0, 0}, {0, 0, 0, 0}}}
	Uniform(g)
	require.Equal(t, [][]int32{{0, 0, 1, 1}, {0, 0, 1, 1}}, g.Owners)
}

func TestRangeGivesEachTopicInRuns(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		g := randomGroup(t, rapid.IntRange(1, 4).Draw(t, "subscriptions"))
		assigned(t, g, Range)
		for topic, owners := range g.Owners {
			subscribers := g.subscribers(topic)
			want := []int32{}
			for i, m := range subscribers {
				want = append(want, slices.Repeat([]int32{m}, (len(owners)+len(subscribers)-1-i)/len(subscribers))...)
			}
			if len(subscribers) > 0 {
				require.True(t, slices.Equal(want, owners), "%v, not %v", want, owners)
			}
		}
	})
}

// BenchmarkUniform assigns 100,000 partitions to 1,000 members, of which one had them all.
func BenchmarkUniform(b *testing.B) {
	for name, subscriptions := range map[string]int{"one-subscription": 1, "1000-subscriptions": 1000} {
		b.Run(name, func(b *testing.B) {
			g := &Group{Subscriptions: make([][]int, subscriptions)}
			for i := range 1000 {
				g.Members, g.Owners = append(g.Members, i%subscriptions), append(g.Owners, make([]int32, 100))
				for s := range subscriptions {
					if s == 0 || (i*31+s*17)%1000 < 100 {
						g.Subscriptions[s] = append(g.Subscriptions[s], i)
					}
				}
			}
			for b.Loop() {
				for _, owners := range g.Owners {
					clear(owners)
				}
				Uniform(g)
			}
		})
	}
}
