package cluster

import (
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestSuccessors(t *testing.T) {
	broker := func(id int32, secure string) Broker {
		return newBroker(id, -1, incarnationPrefix, "", []string{"host:9092"}, secure)
	}
	all := []Broker{broker(1, "host:9093"), broker(2, "host:9093"), broker(3, "")}
	successors := map[int32]func(string) *Broker{}
	for _, self := range all {
		r := NewRegistry(nil, Config{Logger: slog.New(slog.DiscardHandler)}, nil, func(Broker, bool) {})
		for _, other := range all {
			r.others[other.ID] = other
		}
		r.extendSession(self, time.Now().Add(forever))
		successors[self.ID] = r.Successors(t.Context())
	}
	moved := map[int32]int{}
	for i := range 100 {
		group := fmt.Sprint("g", i)
		if to := successors[1](group); to != nil {
			moved[to.ID]++
			require.Nil(t, successors[to.ID](group), "it stays there")
		}
	}
	require.Len(t, moved, 1, "none goes to a broker that lacks a listener")
	require.InDelta(t, 50, moved[2], 15)
}
