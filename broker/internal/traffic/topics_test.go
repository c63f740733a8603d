package traffic

import (
	"fmt"
	"testing"

	"github.com/jonboulle/clockwork"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"
)

func TestTopicSeriesAreBounded(t *testing.T) {
	clock := clockwork.NewFakeClock()
	topics := NewTopics(clock, nil)
	for i := range maxTopicSeries + 2 {
		topics.Produced(fmt.Sprint(i), 100, 3)
	}
	require.Equal(t, 3*(maxTopicSeries+1), testutil.CollectAndCount(topics))
	require.Equal(t, topicRow{200, 6, 0, true}, topics.snapshot()[""])
	for range 2 {
		topics.Fetched("0", 5)
		clock.Advance(topicIdleTime)
		topics.snapshot()
	}
	topics.Fetched("new", 1)
	require.Equal(t, map[string]topicRow{"": {200, 6, 0, false}, "0": {100, 3, 10, false}, "new": {0, 0, 1, true}}, topics.snapshot())
}
