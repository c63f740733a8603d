package handover

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOrphanedGroupsAreSoughtWhileBrokersKeepChanging(t *testing.T) {
	t.Parallel()
	start := time.Now()
	searches := func(changeEvery, seconds int) (at []int) {
		schedule := adoptSchedule{searched: start}
		for second := range seconds {
			now := start.Add(time.Duration(second) * time.Second)
			if second%changeEvery == 0 {
				schedule.recordChange(now)
			}
			if schedule.startSearch(now) {
				at = append(at, second)
			}
		}
		return at
	}
	require.Equal(t, []int{4, 8, 12, 16}, searches(2, 20))
	require.Equal(t, []int{4, 7, 10, 13, 16, 19}, searches(3, 20))
	require.Equal(t, []int{4, 8, 16, 32, 64, 124, 184}, searches(1000, 200))
}

func TestRecentGroupsAreBounded(t *testing.T) {
	t.Parallel()
	var groups recentGroups
	for i := range 2*maxRecentGroups + 1 {
		groups.add(fmt.Sprint(i))
	}
	require.False(t, groups.has("0"))
	require.True(t, groups.has(fmt.Sprint(maxRecentGroups)))
}
