package broker

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/test/framework/oidc"
)

func TestGroupsOfATokenReachTheCoordinator(t *testing.T) {
	t.Parallel()
	p := oidc.Start(t)
	objects := objectstore.NewMemory(nil)
	config := p.Config()
	config.GroupsClaim = "groups"
	b := startGuarded(t, objects, func(plane *api.EmbeddedConfig, _ *Config) { plane.OAuth = oidc.Run(t, config, "") })
	pool := startPoolOn(t, b.embedded, objects, 2)
	until(t, "all brokers are known", func() bool {
		return len(pool.brokers[0].brokers.List(t.Context())) == 3 && len(pool.brokers[1].brokers.List(t.Context())) == 3
	})
	admin := dialLine(t, b.addr)
	group := pool.groupAt(t, 1)
	admin.addTopic("orders")
	admin.addTopic("salaries")
	type creation = kmsg.CreateACLsRequestCreation
	acl := func(principal string, permission kmsg.ACLPermissionType, kind kmsg.ACLResourceType, name string) creation {
		return creation{ResourceType: kind, ResourceName: name, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal: principal, Host: "*", Operation: kmsg.ACLOperationAll, PermissionType: permission}
	}
	require.Empty(t, codesIn(admin.ask(&kmsg.CreateACLsRequest{Version: 1, Creations: []creation{
		acl("Group:staff", kmsg.ACLPermissionTypeAllow, kmsg.ACLResourceTypeGroup, "*"),
		acl("Group:staff", kmsg.ACLPermissionTypeAllow, kmsg.ACLResourceTypeTopic, "*"),
		acl("Group:interns", kmsg.ACLPermissionTypeDeny, kmsg.ACLResourceTypeTopic, "salaries"),
	}})))

	member := dialLine(t, pool.direct[0])
	heartbeat := &kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: group, MemberID: "m", RebalanceTimeoutMillis: 60_000, SubscribedTopicRegex: new("orders|salaries"),
		Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
	awaitTopics := func(want int) {
		until(t, "the assignment follows the groups", func() bool {
			response := member.ask(heartbeat).(*kmsg.ConsumerGroupHeartbeatResponse)
			if response.ErrorCode != 0 {
				require.True(t, kerr.IsRetriable(kerr.ErrorForCode(response.ErrorCode)), response.ErrorCode)
				return false
			}
			heartbeat.MemberEpoch = response.MemberEpoch
			if response.Assignment != nil {
				heartbeat.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
				for _, topic := range response.Assignment.Topics {
					heartbeat.Topics = append(heartbeat.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic(topic))
				}
			}
			return len(heartbeat.Topics) == want
		})
	}
	member.sessionOf(p.Token("ada", oidc.Claims{"groups": []string{"staff"}}))
	awaitTopics(2)
	member.sessionOf(p.Token("ada", oidc.Claims{"groups": []string{"staff", "interns"}}))
	awaitTopics(1)
	member.sessionOf(p.Token("ada", nil))
	require.Equal(t, groupDenied, member.ask(heartbeat).(*kmsg.ConsumerGroupHeartbeatResponse).ErrorCode)
}
