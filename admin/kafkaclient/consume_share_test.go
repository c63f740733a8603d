package kafkaclient

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyASmallCountFetchesFromOneBrokerAtATime(t *testing.T) {
	for count, want := range map[int64]int{0: maxShareFetches, 1: 0, shareFetchRecords: 0, shareFetchRecords + 1: maxShareFetches} {
		require.Equal(t, want, concurrentShareFetches(count), "count %d", count)
	}
}
