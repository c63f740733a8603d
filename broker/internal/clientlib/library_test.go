package clientlib

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestKafkaGoIsToldFromAiokafkaByItsRequests(t *testing.T) {
	library := Of(&kmsg.ApiVersionsRequest{})
	require.False(t, library.Refine(kmsg.Produce, 7))
	require.False(t, library.IsKafkaGo())
	require.True(t, library.Refine(kmsg.Produce, 8))
	require.True(t, library.IsKafkaGo())
	require.False(t, library.Refine(kmsg.Produce, 8), "it is known already")

	for _, other := range []Library{{}, Of(&kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: "kgo"})} {
		require.False(t, other.Refine(kmsg.Produce, 8))
	}
}

func TestOnlyKnownProducersAreRelocated(t *testing.T) {
	named := func(name string) Library { return Of(&kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: name}) }
	require.True(t, named("confluent-kafka-go").RelocatesProducer(3))
	require.True(t, named("sarama").RelocatesProducer(SaramaKeepsOrder))
	require.False(t, named("sarama").RelocatesProducer(SaramaKeepsOrder-1))
	require.False(t, named("unheard-of").RelocatesProducer(SaramaKeepsOrder))
}
