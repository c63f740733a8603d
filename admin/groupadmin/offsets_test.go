package groupadmin

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/admin/review"
	"github.com/cpnode/cpnode/api/console"
)

func TestAnIncompleteCountOfDeadLettersIsALowerBound(t *testing.T) {
	p := &Planner{DeadLetters: func(context.Context, string) (*console.DeadLetters, error) {
		return &console.DeadLetters{Topic: "dlq.a", Waiting: 2, WaitingByTopic: map[string]int64{"a": 2}, Incomplete: true}, nil
	}}
	for topic, want := range map[string]string{"a": "drops at least 2 waiting", "b": "too many partitions to count"} {
		var r review.Review
		p.warnOfDeadLetters(t.Context(), &r, "g", map[string][]int32{topic: nil})
		require.Len(t, r.Warnings, 1)
		require.Contains(t, r.Warnings[0].Text, want)
	}
}
