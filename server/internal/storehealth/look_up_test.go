package storehealth

import (
	"context"
	"encoding/json"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/raftnode"
)

// lookUpsOf returns the look-ups of a cluster whose nodes a, b and c respond in that order.
func lookUpsOf(t *testing.T, respond func(node string, q question) lookUpResult) *LookUps {
	ask := func(_ context.Context, encoded json.RawMessage) (int, <-chan raftnode.Reply) {
		var q question
		require.NoError(t, json.Unmarshal(encoded, &q))
		replies := make(chan raftnode.Reply, 3)
		for _, node := range []string{"a", "b", "c"} {
			content, err := json.Marshal(respond(node, q))
			require.NoError(t, err)
			replies <- raftnode.Reply{NodeID: node, Content: content}
		}
		return cap(replies), replies
	}
	return &LookUps{ask: ask, lastWitness: map[string]string{}}
}

func TestWitnesses(t *testing.T) {
	sample := &api.LookUpObjectRequest{ObjectKey: fmt.Sprintf("%032x/%013d-%016x/%010d", 1, 2, 3, 4)}
	for uploader, want := range map[string][]bool{"a": {false, false}, "a stateless broker": {true, false}} {
		lookUps := lookUpsOf(t, func(node string, q question) lookUpResult {
			isListed := node == "a" // node a uses the uploader's replica, to which the other nodes' store forwards
			isFound := q.Witness == "" || isListed
			return lookUpResult{Found: isFound, Missed: !isFound, IsUploader: node == uploader}
		})
		for _, isFound := range want {
			response := lookUps.LookUp(t.Context(), sample)
			require.Equal(t, isFound, response.Found, uploader)
			require.Equal(t, isFound, len(response.MissedBy) == 0, uploader)
			require.False(t, response.Missing, "the records of an object that can be read must not be given up")
		}
	}
}

func TestAQuestionIsThatOfRelease070WithAnOptionalField(t *testing.T) {
	const released = `{"object_key":"k","content":"c","check_claim":true}`
	q := question{ObjectKey: "k", Content: "c", CheckClaim: true}
	encoded, err := json.Marshal(q)
	require.NoError(t, err)
	require.JSONEq(t, released, string(encoded))

	q.Witness = "b"
	encoded, err = json.Marshal(q)
	require.NoError(t, err)
	var decoded api.LookUpObjectRequest
	require.NoError(t, json.Unmarshal(encoded, &decoded))
	require.Equal(t, q.LookUpObjectRequest, decoded)
}
