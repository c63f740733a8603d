package kubernetes

import (
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
)

// loginTest has a real node, and of Kubernetes only the brokers' Secret.
type loginTest struct {
	*testing.T
	cluster  *api.Client
	operator *operator
	password string
	secret   atomic.Pointer[map[string]string]
	readOnly atomic.Bool
}

func newLoginTest(t *testing.T) *loginTest {
	t.Parallel()
	c := server.DefaultConfig()
	c.Node.NodeID = "a"
	c.Node.DataDir = t.TempDir()
	c.Node.RaftAddr = "127.0.0.1:0"
	c.HTTPAddr = "127.0.0.1:0"
	c.KafkaAddr = ""
	c.Logger = slog.New(slog.DiscardHandler)
	node, err := server.Start(t.Context(), c)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, node.Close()) })
	require.NoError(t, node.WaitReady(t.Context()))

	l := &loginTest{T: t, password: "the first password"}
	l.cluster, err = api.NewClient(api.DefaultClientConfig("http://" + node.Addresses().HTTP.Advertised))
	require.NoError(t, err)
	t.Cleanup(func() { l.cluster.Close() })
	l.secret.Store(&map[string]string{"token": newToken()})
	kubernetes := httptest.NewServer(http.HandlerFunc(l.patchSecret))
	t.Cleanup(kubernetes.Close)
	client := &Client{server: kubernetes.URL, tokenFile: os.DevNull, http: kubernetes.Client()}
	l.operator = &operator{Client: client, Name: "n", Overlap: time.Hour, logger: c.Logger}
	return l
}

func (l *loginTest) patchSecret(w http.ResponseWriter, r *http.Request) {
	var patch struct{ StringData map[string]string }
	if l.readOnly.Load() || json.NewDecoder(r.Body).Decode(&patch) != nil {
		w.WriteHeader(http.StatusForbidden)
		return
	}
	l.secret.Store(&patch.StringData)
}

func (l *loginTest) reconcile() error {
	data := *l.secret.Load()
	login := brokerLogin{operator: l.operator, token: data["token"], issuedFor: data["fingerprint"], password: l.password}
	return login.reconcile(l.Context(), l.cluster)
}

// settle runs passes until nothing changes, and returns the IDs of the tokens that the cluster accepts.
func (l *loginTest) settle() (ids []string) {
	for range 3 {
		require.NoError(l, l.reconcile())
	}
	for _, token := range l.user().Tokens {
		ids = append(ids, token.TokenID)
	}
	return ids
}

func (l *loginTest) user() ops.UserInfo {
	all, err := l.cluster.ListUsers(l.Context(), &ops.ListUsersRequest{})
	require.NoError(l, err)
	require.Len(l, all.Users, 1)
	return all.Users[0]
}

func (l *loginTest) brokersToken() string { return tokenID((*l.secret.Load())["token"]) }

func TestTheOldTokenLastsForTheOverlap(t *testing.T) {
	l := newLoginTest(t)
	first := l.brokersToken()
	require.Equal(t, []string{first}, l.settle())
	expiry := time.Now().Add(time.Hour).UnixMilli()
	foreign := &ops.CreateTokenRequest{User: brokerUser, TokenID: "foreign", Hash: make([]byte, 32), ExpiresAt: expiry}
	require.NoError(t, accessError(l.cluster.CreateToken(t.Context(), foreign)))

	l.password = "the second password"
	accepted := l.settle()
	require.ElementsMatch(t, []string{"foreign", first, l.brokersToken()}, accepted)
	l.operator.Overlap = 0
	require.ElementsMatch(t, []string{"foreign", l.brokersToken()}, l.settle())
}

func TestATokenThatMissedTheSecretIsRevoked(t *testing.T) {
	l := newLoginTest(t)
	first := l.settle()[0]
	l.operator.Overlap = 0
	l.password = "the second password"
	l.readOnly.Store(true)
	for range 3 {
		require.Error(t, l.reconcile())
		require.Len(t, l.user().Tokens, 2)
	}
	require.Equal(t, first, l.brokersToken())
	l.readOnly.Store(false)
	accepted := l.settle()
	require.Equal(t, []string{l.brokersToken()}, accepted)
	require.NotEqual(t, first, l.brokersToken())
}

func TestARevokedTokenDoesNotReturn(t *testing.T) {
	l := newLoginTest(t)
	leaked := l.settle()[0]
	require.NoError(t, accessError(l.cluster.DeleteToken(t.Context(), &ops.DeleteTokenRequest{User: brokerUser, TokenID: leaked})))
	accepted := l.settle()
	require.Equal(t, []string{l.brokersToken()}, accepted)
	require.NotEqual(t, leaked, l.brokersToken())
}
