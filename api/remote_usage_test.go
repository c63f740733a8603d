package api

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/ops"
)

func TestProblemsOfClientsCannotOverfillAHeartbeat(t *testing.T) {
	r := new(Remote)
	r.ReportUsage(func() console.Usage {
		throttled := slices.Repeat([]console.Throttling{{User: strings.Repeat("<", 80)}}, 32)
		return console.Usage{Flows: &console.Flows{Problems: console.ClientProblems{Throttled: throttled}}}
	})
	text := r.usageText()
	require.NoError(t, wire.Check(&ops.BrokerHeartbeatRequest{BrokerID: 1, BrokerEpoch: 1, Usage: text}))
	require.Equal(t, 8, strings.Count(text, `"user"`))
	require.Contains(t, text, `"incomplete":{"throttled":true}`)
}

func TestTopicsCannotOverfillAHeartbeat(t *testing.T) {
	r := new(Remote)
	r.ReportUsage(func() console.Usage {
		return console.Usage{Flows: &console.Flows{Total: console.Flow{Batches: 7}, Topics: make([]console.TopicFlow, 256)}}
	})
	text := r.usageText()
	require.NoError(t, wire.Check(&ops.BrokerHeartbeatRequest{BrokerID: 1, BrokerEpoch: 1, Usage: text}))
	require.Equal(t, 128, strings.Count(text, `"id"`))
	require.Contains(t, text, `"batches":7`)
}
