package groupcopy

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// coordinator has one member in the consumer group "g". Like Kafka 4.4, it rejects a node id without a cluster id.
type coordinator struct{ versionsError int16 }

func (c coordinator) Request(_ context.Context, request kmsg.Request) (kmsg.Response, error) {
	versions, ok := request.(*kmsg.ApiVersionsRequest)
	switch {
	case !ok:
		group := kmsg.ConsumerGroupDescribeResponseGroup{Group: "g", Members: make([]kmsg.ConsumerGroupDescribeResponseGroupMember, 1)}
		return &kmsg.ConsumerGroupDescribeResponse{Groups: []kmsg.ConsumerGroupDescribeResponseGroup{group}}, nil
	case versions.NodeID != -1 && versions.ClusterID == nil:
		return &kmsg.ApiVersionsResponse{ErrorCode: kerr.InvalidRequest.Code}, nil
	case c.versionsError != 0:
		return &kmsg.ApiVersionsResponse{ErrorCode: c.versionsError}, nil
	}
	return &kmsg.ApiVersionsResponse{ApiKeys: []kmsg.ApiVersionsResponseApiKey{{ApiKey: kmsg.ConsumerGroupDescribe.Int16()}}}, nil
}

func TestMembersOfTheConsumerProtocolAreCounted(t *testing.T) {
	groups := []Group{{ID: "g"}}
	count := memberCount{groups: indexGroups(groups)}
	require.NoError(t, count.ofNewerProtocols(t.Context(), coordinator{}, []string{"g"}))
	require.Equal(t, 1, groups[0].Members)

	err := count.ofNewerProtocols(t.Context(), coordinator{kerr.UnknownServerError.Code}, []string{"g"})
	require.ErrorIs(t, err, kerr.UnknownServerError, "a group that could not be described is not empty")
}
