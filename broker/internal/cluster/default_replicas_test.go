package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDefaultReplicationFactor(t *testing.T) {
	for racks, want := range map[string]int{"": 1, "a": 1, "aa": 2, "aaaa": 3, "abcdd": 4} {
		var brokers []Broker
		for _, rack := range racks {
			brokers = append(brokers, Broker{Rack: string(rack)})
		}
		require.Equal(t, want, DefaultReplicationFactor(brokers), racks)
	}
}
