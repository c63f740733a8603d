package api

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

func TestVisibleReadsAreNeverOutOfDate(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		nodes := three(t, nil)
		client := newClient(t, DefaultClientConfig(nodes[1].url))
		for partitions := int32(1); partitions <= 5; partitions++ {
			_, err := nodes[0].embedded.CreateTopics(t.Context(), newTopic(partitions))
			require.NoError(t, err)
			topic, err := client.DescribeTopic(t.Context(), &ops.DescribeTopicRequest{TopicName: "t"}, Visible())
			require.NoError(t, err)
			require.EqualValues(t, partitions, topic.Partitions)
		}

		require.NoError(t, nodes[0].node.Close())
		require.NoError(t, nodes[2].node.Close())
		_, err := client.VisibleGroupIDs(t.Context(), &console.GroupIDsRequest{})
		requireCode(t, err, ops.NoLeader)
		_, err = client.ListTopics(t.Context(), &ops.ListTopicsRequest{}, Visible())
		requireCode(t, err, ops.NoLeader)
		_, err = client.ListTopics(t.Context(), &ops.ListTopicsRequest{}, Visible(), Stale())
		require.NoError(t, err, "the web UI needs no leader")
	})
}

func TestVisibleGroupHasMoreMembersThanTheWebUI(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		large := &console.Group{State: "Stable", MemberCount: maxShownMembers + 1}
		for i := range large.MemberCount {
			large.Members = append(large.Members, console.Member{ID: fmt.Sprint(i)})
		}
		describe := func(string) (*console.Group, error) { return large, nil }
		server := NewServer(single(t, nil).embedded, ServerConfig{Console: &Console{Group: describe}})
		l := simtime.Listen(t)
		go func() { _ = server.Serve(l) }()
		defer func() { require.NoError(t, server.Shutdown(context.Background())) }()

		g, err := newClient(t, DefaultClientConfig("http://"+l.Addr().String())).VisibleGroup(t.Context(), "g")
		require.NoError(t, err)
		require.Equal(t, large, g)
	})
}
