package broker

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch/batchtest"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// addUser returns a token of the new user, who also has the password.
func (p *planeNodes) addUser(t *testing.T, name, role string) (token string) {
	credentials, err := access.Credentials(password)
	require.NoError(t, err)
	_, err = p.nodes[0].PutUser(t.Context(), &ops.PutUserRequest{Name: name, Role: role, Credentials: credentials})
	require.NoError(t, err)
	token, request := access.NewToken(name, time.Now().Add(time.Hour))
	_, err = p.nodes[0].CreateToken(t.Context(), request)
	require.NoError(t, err)
	return token
}

func (p *planeNodes) requireUsers(t *testing.T) {
	_, err := p.nodes[0].SetAccess(t.Context(), &ops.SetAccessRequest{On: true})
	require.NoError(t, err)
}

func startGuardedRemote(t *testing.T) (*planeNodes, *remoteBroker) {
	p := startNodes(t, 1, shortSessions)
	token := p.addUser(t, "broker", ops.RoleAdmin)
	p.addUser(t, "super", ops.RoleUser)
	p.requireUsers(t)
	p.addTopic(t, "orders", 1)
	return p, p.startBroker(t, "b", func(c *api.ClientConfig, _ *Config) { c.Token = token })
}

// requireRefused wants a new connection closed without an answer.
func (b *remoteBroker) requireRefused(t *testing.T) {
	conn, err := simtime.Dial(t, b.addr)
	if err == nil { // the reset may come first
		defer conn.Close()
		l := line{t, conn}
		l.send(&kmsg.ApiVersionsRequest{})
		l.requireEnd("a new connection")
	}
}

func TestRemoteBrokerEnforcesAccess(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p, b := startGuardedRemote(t)
		anonymous := dialLine(t, b.addr)
		anonymous.send(&kmsg.MetadataRequest{})
		anonymous.requireEnd("an anonymous client")

		super := dialAs(t, b.addr, "super") // a super user by the node's configuration
		super.addUser("shop", allowing("shop", "read", "topic", "orders"))
		shop := dialAs(t, b.addr, "shop")
		require.NoError(t, shop.errorOf(fetchFrom("orders", 0, 0, 0)))
		require.Equal(t, topicDenied, shop.produce("orders", batchtest.Of(1, nil)).ErrorCode)
		require.Equal(t, kerr.ClusterAuthorizationFailed, shop.errorOf(&kmsg.CreateACLsRequest{
			Version: 3, Creations: []kmsg.CreateACLsRequestCreation{allowing("shop", "all", "cluster", "")},
		}))

		_, err := p.nodes[0].DeleteUser(t.Context(), &ops.DeleteUserRequest{Name: "shop"})
		require.NoError(t, err)
		shop.requireEnd("a deleted user")

		_, err = p.nodes[0].DeleteUser(t.Context(), &ops.DeleteUserRequest{Name: "broker"})
		require.NoError(t, err)
		super.requireEnd("the broker itself is revoked")
		until(t, "it says why", func() bool {
			return b.remote.Ready() != nil && strings.Contains(b.remote.Ready().Error(), "valid token")
		})
		b.requireRefused(t)
	})
}

func TestRemoteBrokerThatIsCutOffLetsNobodyIn(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p, b := startGuardedRemote(t)
		l := dialAs(t, b.addr, "super")
		b.cutOff()
		l.requireEnd("its rules may be outdated")
		b.requireRefused(t)
		b.reconnect(p)
		awaitReady(t, b.remote)
		require.NoError(t, dialAs(t, b.addr, "super").errorOf(&kmsg.MetadataRequest{Version: 9, Topics: []kmsg.MetadataRequestTopic{}}))
	})
}

func TestAnonymousRemoteBrokerStopsWhenAccessIsTurnedOn(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := startNodes(t, 1)
		p.addTopic(t, "orders", 1)
		b := p.startBroker(t, "b")
		l := dialLine(t, b.addr)
		require.NoError(t, l.errorOf(fetchFrom("orders", 0, 0, 0)))
		until(t, "the cluster knows whom it would shut out", func() bool {
			status, err := p.nodes[0].AccessStatus(t.Context(), &api.AccessStatusRequest{})
			return err == nil && slices.ContainsFunc(status.Anonymous, func(s access.Stranger) bool { return s.Port == access.PortKafka })
		})
		b.cutOff() // so that it never learns of any user
		p.addUser(t, "ada", ops.RoleAdmin)
		p.requireUsers(t)
		b.reconnect(p)
		l.requireEnd("an anonymous client")
		b.requireRefused(t)
	})
}
