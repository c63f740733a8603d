// Package leaderepoch converts between the time of a restore and the Kafka leader epoch that the restore begins.
package leaderepoch

import (
	"math"
	"time"
)

// zero is the time from which leader epochs count seconds. An int32 lasts until 2094.
var zero = time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC)

// minStep leaves two numbers between the epochs of two restores. The higher number is the epoch of the second restore's offset gap. The
// lower number stays unused, because two consecutive epochs in a log mean that the first is a gap.
const minStep = 3

// Next returns the leader epoch of a cluster that is restored at now. The result is at least minStep above used, whatever the clock shows.
func Next(used int32, now time.Time) int32 {
	return int32(min(max(int64(used)+minStep, int64(now.Sub(zero)/time.Second)), math.MaxInt32))
}

// BeganAt returns the time of the restore that began an epoch, in Unix ms. A clock that was set to a time before 2026 yields the epochs
// 3, 6 and so on, so the result is -1 for the epochs of the first day.
func BeganAt(epoch int32) int64 {
	elapsed := time.Duration(epoch) * time.Second
	if elapsed < 24*time.Hour {
		return -1
	}
	return zero.Add(elapsed).UnixMilli()
}
