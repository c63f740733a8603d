package raftnode

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Who always lacks a little of what was just committed keeps up.
func TestKeeping(t *testing.T) {
	t.Parallel()
	var k replicationLag
	at := func(s int) time.Time { return time.Unix(int64(1000+s), 0) }
	require.Zero(t, k.lag(at(0)), "nothing is known")
	for s := 1; s < 20; s++ {
		k.recordPoll(uint64(10*s), uint64(10*s+9), at(s))
		require.LessOrEqual(t, k.lag(at(s)), time.Second)
	}
	for s := 20; s < 30; s++ {
		k.recordPoll(190, uint64(10*s), at(s))
	}
	require.Equal(t, 11*time.Second, k.lag(at(30)), "since it was last asked for more")
	k.recordPoll(300, 300, at(31))
	require.Zero(t, k.lag(at(40)))
}

func TestAMemberThatFollowsAtADistanceNeverLooksUpToDate(t *testing.T) {
	t.Parallel()
	var k replicationLag
	const distance = 100
	for s := range uint64(1000) {
		now := time.Unix(int64(s), 0)
		k.recordPoll(s, s+distance, now)
		require.GreaterOrEqual(t, k.lag(now), time.Duration(min(s, distance/4))*time.Second)
		require.LessOrEqual(t, len(k.goals), maxGoals)
	}
}
