package server_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/test/framework/oidc"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

func TestHTTPTakesOAuthTokens(t *testing.T) {
	testbed.RunReal(t, func(t *testbed.Bed) {
		p := oidc.Start(t)
		c := t.NodeConfig()
		c.KafkaAddr = ""
		c.OAuth = p.Config()
		c.OAuth.GroupsClaim = "roles"
		c.SuperUsers = "User:root,Group:operators"
		node := t.StartReadyNode(c)
		status := func(addr, token string) int { return statusWithToken(t, addr, token) }
		addr, root := node.Addresses().HTTP.Advertised, p.Token("root", oidc.Claims{"groups": strings.Repeat("g", 20<<10)})
		require.Equal(t, http.StatusOK, status(addr, root))
		require.Equal(t, http.StatusForbidden, status(addr, p.Token("ada", nil)))
		require.Equal(t, http.StatusUnauthorized, status(addr, p.Token("root", oidc.Claims{"aud": "web"})))
		require.Equal(t, http.StatusOK, status(addr, p.Token("ada", oidc.Claims{"roles": []string{"operators"}})))
		session := func(claims oidc.Claims) string {
			header := map[string]string{"Authorization": "Bearer " + p.Token("ada", claims)}
			_, body := t.Request(http.MethodGet, "http://"+addr+"/session", "", header)
			return body
		}
		require.JSONEq(t, `{"user":"User:ada","groups_unknown":true}`, session(nil))
		require.JSONEq(t, `{"user":"User:ada","groups_unknown":true}`, session(oidc.Claims{"roles": 1}))
		forwarded := func(token string) (int, string) {
			request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+addr+"/metrics", nil)
			require.NoError(t, err)
			request.Header.Set("X-Forwarded-Access-Token", token)
			request.Header.Set("X-Cpnode-Page", "1")
			request.Header.Set("Cookie", "proxy="+strings.Repeat("c", 60<<10))
			response, err := t.HTTP.Do(request)
			require.NoError(t, err)
			defer response.Body.Close()
			return response.StatusCode, response.Header.Get("WWW-Authenticate")
		}
		code, _ := forwarded(p.Token("ada", nil))
		require.Equal(t, http.StatusForbidden, code, "the caller is not anonymous")
		_, challenge := forwarded(p.Token("root", oidc.Claims{"exp": 1}))
		require.Equal(t, `Bearer realm="cpnode", error="invalid_token"`, challenge)

		p.Unavailable.Store(true)
		require.Equal(t, http.StatusServiceUnavailable, status(addr, oidc.Start(t).Token("root", oidc.Claims{"iss": p.URL})))
		b := server.DefaultBrokerConfig("http://" + addr)
		b.KafkaAddr, b.ObjectStore, b.OAuth, b.Logger = "127.0.0.1:0", c.ObjectStore, c.OAuth, c.Logger
		broker := t.StartReadyBroker(b)
		require.Equal(t, http.StatusOK, status(broker.Addresses().HTTP.Advertised, root), "with the node's keys")
		require.Equal(t, http.StatusForbidden, status(broker.Addresses().HTTP.Advertised, p.Token("ada", nil)))
	})
}

func statusWithToken(t *testbed.Bed, addr, token string) int {
	status, _ := t.Request(http.MethodGet, "http://"+addr+"/metrics", "", map[string]string{"Authorization": "Bearer " + token})
	return status
}

func TestAnEmptyNodeGetsTheProvidersKeysFromTheOthers(t *testing.T) {
	testbed.RunReal(t, func(t *testbed.Bed) {
		p := oidc.Start(t)
		bucket := objectstore.NewMemory(nil)
		peers := t.ThreePeers()
		var nodes []*server.Server
		var last server.Config
		for i := range peers {
			last = t.MemberConfig(watchedConfig(t, bucket), peers, i)
			last.Archive.Enable = false
			last.OAuth = p.Config()
			last.SuperUsers = "User:root"
			nodes = append(nodes, t.StartNode(last))
		}
		awaitLogin := func(s *server.Server) {
			t.AwaitReady(s)
			t.Eventually("the login", func() bool {
				return statusWithToken(t, s.Addresses().HTTP.Advertised, p.Token("root", nil)) == http.StatusOK
			})
		}
		for _, s := range nodes {
			awaitLogin(s)
		}
		p.Unavailable.Store(true)
		require.NoError(t, nodes[2].Close())
		last.Node.DataDir = t.TempDir()
		replaced := t.StartNode(last)
		awaitLogin(replaced)
		require.NoError(t, replaced.Close())
		require.FileExists(t, filepath.Join(last.Node.DataDir, "oauth-keys.json"))
	})
}

func TestABrokerGetsTheKeysThatItsNodeFetchesLater(t *testing.T) {
	testbed.RunReal(t, func(t *testbed.Bed) {
		p := oidc.Start(t)
		c := watchedConfig(t, newFlakyStore(objectstore.NewMemory(nil)))
		c.OAuth = p.Config()
		c.SuperUsers = "User:root"
		p.Demands.Store(new("Bearer secret"))
		brokerConfig := server.BrokerConfig{Config: c} // it has no token for the provider
		c.OAuth.TokenFile = filepath.Join(t.TempDir(), "token")
		require.NoError(t, os.WriteFile(c.OAuth.TokenFile, []byte("secret"), 0o600))
		p.Unavailable.Store(true)
		node := t.StartReadyNode(c)
		brokerConfig.ControlPlane = api.DefaultClientConfig(testbed.URL(node))
		b := t.StartReadyBroker(brokerConfig)
		p.Unavailable.Store(false)
		t.Eventually("the login", func() bool {
			return statusWithToken(t, b.Addresses().HTTP.Advertised, p.Token("root", nil)) == http.StatusOK
		})
	})
}

func TestStatusShowsOAuthSettingsThatDiffer(t *testing.T) {
	testbed.RunReal(t, func(t *testbed.Bed) {
		c := watchedConfig(t, newFlakyStore(objectstore.NewMemory(nil)))
		c.OAuth = oidc.Start(t).Config()
		c.OAuth.GroupsClaim = "groups"
		node := t.StartReadyNode(c)
		brokerConfig := t.BrokerConfig(c, node)
		brokerConfig.OAuth.GroupsClaim = "gruops"
		t.StartBroker(brokerConfig)
		awaitFinding(t, node, `its sasl.oauthbearer.groups.claim.name is "gruops", but others have "groups"`)
	})
}
