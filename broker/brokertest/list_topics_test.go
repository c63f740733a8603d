package brokertest_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// listAllTopics returns the names in a Metadata response for all topics, in its order.
func listAllTopics(t *testing.T, c *kgo.Client) (names []string) {
	response, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), c.SeedBrokers()[0])
	require.NoError(t, err)
	for _, topic := range response.Topics {
		names = append(names, *topic.Topic)
	}
	return names
}

func TestListingTopicsDoesNotReadThemAgain(t *testing.T) {
	bootstrap, plane := startBehind(t, 0)
	c := client(t, bootstrap)
	var names []string
	for i := range 50 {
		names = append(names, fmt.Sprintf("t%02d", i))
	}
	_, err := kadm.NewClient(c).CreateTopics(within(t, time.Minute), 1, -1, nil, names...)
	require.NoError(t, err)
	// The group coordinator and the migration service also list the topics once, at a time of their own.
	readsOneTopic := func() bool {
		before := plane.listed.Load()
		require.Equal(t, names, listAllTopics(t, c))
		return plane.listed.Load()-before == 1
	}
	for attempt := 0; !readsOneTopic(); attempt++ {
		require.Less(t, attempt, 20)
	}

	_, err = kadm.NewClient(c).DeleteTopic(within(t, time.Minute), names[0])
	require.NoError(t, err)
	require.Equal(t, names[1:], listAllTopics(t, c))
}

func TestListingHasTheTopicsThatTheWatchHasNotDelivered(t *testing.T) {
	bootstrap, plane := startBehind(t, time.Hour)
	c := client(t, bootstrap)
	require.Empty(t, listAllTopics(t, c))
	created := ops.CreateTopic{TopicID: store.TopicID{1, 6: 0x40, 8: 0x80}, TopicName: "orders", NumPartitions: 1}
	_, err := plane.CreateTopics(t.Context(), &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{created}})
	require.NoError(t, err)
	require.Equal(t, []string{"orders"}, listAllTopics(t, c))
}
