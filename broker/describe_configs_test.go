package broker

import (
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// addConfiguredTopics creates topics of which every other one sets a key, and returns a request for their configs.
func (b *countedBroker) addConfiguredTopics(t *testing.T, topics int) *kmsg.DescribeConfigsRequest {
	creation := &ops.CreateTopicsRequest{}
	request := &kmsg.DescribeConfigsRequest{Version: 4}
	for i := range topics {
		topic := ops.CreateTopic{TopicID: store.TopicID{1, byte(i >> 8), byte(i)}, TopicName: fmt.Sprint("t", i), NumPartitions: 1}
		if i%2 == 0 {
			topic.Config = map[string]string{"retention.ms": fmt.Sprint(i + 1)}
		}
		creation.Topics = append(creation.Topics, topic)
		request.Resources = append(request.Resources,
			kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic.TopicName})
	}
	_, err := b.embedded.CreateTopics(t.Context(), creation)
	require.NoError(t, err)
	return request
}

func TestConfigsOfManyTopicsEqualThoseOfEach(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t)
		l := dialLine(t, b.addr)
		request := b.addConfiguredTopics(t, 200)
		request.IncludeSynonyms = true
		request.Resources[2].ConfigNames = []string{"retention.ms"}
		request.Resources[4].ResourceName = "missing"
		request.Resources[6].ResourceName = "not a name"
		for request.Version = 1; request.Version <= 4; request.Version++ {
			response, calls := b.askCounting(l, request)
			require.Equal(t, 1, calls)
			all := response.(*kmsg.DescribeConfigsResponse).Resources
			require.Len(t, all, len(request.Resources))
			require.Len(t, all[2].Configs, 1)
			require.Equal(t, kerr.UnknownTopicOrPartition.Code, all[4].ErrorCode)
			require.Equal(t, kerr.InvalidTopicException.Code, all[6].ErrorCode)
			for i := range all {
				single := *request
				single.Resources = request.Resources[i : i+1]
				require.Equal(t, l.ask(&single).(*kmsg.DescribeConfigsResponse).Resources[0], all[i])
			}
		}
	})
}

func TestConfigsOfManyTopicsAllocateLittleBeyondTheResponse(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t)
		l := dialLine(t, b.addr)
		request := b.addConfiguredTopics(t, 2000)
		synctest.Wait()
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		l.send(request)
		frame, err := l.frame()
		runtime.ReadMemStats(&after)
		require.NoError(t, err)
		// The broker may allocate three times the response. The client and the simulated network each hold another copy.
		require.Less(t, float64(after.TotalAlloc-before.TotalAlloc)/float64(len(frame)), 3.0+2)
	})
}
