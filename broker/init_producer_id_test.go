package broker

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/test/framework/simtime"
)

func TestIdempotentProducersGetIDsOfTheirOwn(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		l := dialLine(t, startCounted(t).addr)
		ask := func(id int64, epoch int16) *kmsg.InitProducerIDResponse {
			return l.ask(&kmsg.InitProducerIDRequest{Version: 5, ProducerID: id, ProducerEpoch: epoch}).(*kmsg.InitProducerIDResponse)
		}
		first := ask(-1, -1)
		seen := map[int64]bool{0: true, first.ProducerID: true}
		for _, response := range []*kmsg.InitProducerIDResponse{ask(0, 0), ask(0, 0), ask(first.ProducerID, first.ProducerEpoch)} {
			require.Zero(t, response.ErrorCode)
			require.Zero(t, response.ProducerEpoch)
			require.NotContains(t, seen, response.ProducerID)
			seen[response.ProducerID] = true
		}
		require.Equal(t, kerr.InvalidRequest.Code, ask(0, -1).ErrorCode)
		require.Equal(t, kerr.InvalidRequest.Code, ask(-1, 0).ErrorCode)
	})
}
