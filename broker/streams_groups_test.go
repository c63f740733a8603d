package broker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// streamsJoin is the first heartbeat of an application with one subtopology.
func streamsJoin(group, source string, changelogs ...kmsg.TopicInfo) *kmsg.StreamsGroupHeartbeatRequest {
	none := []kmsg.TaskIDs{}
	return &kmsg.StreamsGroupHeartbeatRequest{
		Version: 1, Group: group, MemberID: "m", RebalanceTimeoutMillis: 60_000, ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
		Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
			{SubtopologyID: "0", SourceTopics: []string{source}, StateChangelogTopics: changelogs},
		}},
	}
}

func streamsLeave(group string) *kmsg.StreamsGroupHeartbeatRequest {
	return &kmsg.StreamsGroupHeartbeatRequest{Version: 1, Group: group, MemberID: "m", MemberEpoch: -1}
}

func (l line) streamsStatus(r *kmsg.StreamsGroupHeartbeatRequest) (details string) {
	response := l.ask(r).(*kmsg.StreamsGroupHeartbeatResponse)
	require.Zero(l.t, response.ErrorCode)
	for _, s := range response.Status {
		details += s.StatusDetail
	}
	return details
}

func TestStreamsTopicsAreCreatedWithThePermissionsOfAMember(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		addr := startGuarded(t, objectstore.NewMemory(nil)).addr
		admin := dialLine(t, addr)
		admin.addTopic("app-in")
		admin.addUser("app", allowing("app", "read", "group", "app"), allowing("app", "describe", "topic", "app-"))
		admin.addUser("blind", allowing("blind", "read", "group", "app"), allowing("blind", "describe", "topic", "app-in"))
		changelog := kmsg.TopicInfo{Topic: "app-log", Configs: []kmsg.TopicInfoConfig{{Key: "cleanup.policy", Value: "compact"}}}
		join := streamsJoin("app", "app-in", changelog)
		app := dialAs(t, addr, "app")
		blind := dialAs(t, addr, "blind")
		require.Equal(t, kerr.TopicAuthorizationFailed, blind.errorOf(join))
		require.Contains(t, app.streamsStatus(join), "User:app lacks the permission to create app-log.")
		require.Equal(t, kerr.TopicAuthorizationFailed, blind.errorOf(&kmsg.StreamsGroupDescribeRequest{Groups: []string{"app"}}))

		admin.addUser("creator", allowing("app", "create", "topic", "app-"))
		until(t, "the member gets its task", func() bool { return app.streamsStatus(join) == "" })
		require.Contains(t, admin.configs(kmsg.ConfigResourceTypeTopic, "app-log")["cleanup.policy"], "compact")

		changelog = kmsg.TopicInfo{Topic: "app-other", Configs: []kmsg.TopicInfoConfig{{Key: "retention.ms", Value: "soon"}}}
		require.Contains(t, app.streamsStatus(streamsJoin("app2", "app-in", changelog)), "app-other cannot be created: ")
		require.Equal(t, kerr.StreamsInvalidTopology, app.errorOf(streamsJoin("app3", "__consumer_offsets")))
	})
}

func TestStreamsGroupWaitsForItsMembersAtTheSource(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := startMigrating(t).startBroker()
		m.there.writeSequence(0)
		m.awaitEnd(5)
		require.NoError(t, m.there.commitWithoutMember(3))
		require.NoError(t, m.there.errorOf(streamsJoin("g", "t0")))
		tries := 0
		for began := time.Now(); time.Since(began) < 5*time.Second && tries < 100; tries++ {
			require.Equal(t, kerr.CoordinatorLoadInProgress, m.here.errorOf(streamsJoin("g", "t0")))
		}
		require.LessOrEqual(t, tries, 5, "a member that retries at once is slowed down")
		require.NoError(t, m.there.errorOf(streamsLeave("g")))
		until(t, "the member gets its task", func() bool {
			m.here.ask(&kmsg.FindCoordinatorRequest{CoordinatorKey: "g"})
			return len(m.here.ask(streamsJoin("g", "t0")).(*kmsg.StreamsGroupHeartbeatResponse).ActiveTasks) > 0
		})
		m.here.requireGroupOffset(true, 3)
	})
}
