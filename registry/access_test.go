package registry_test

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/registry"
	"github.com/cpnode/cpnode/registry/internal/records"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/test/framework/certs"
)

// addUser turns access control on, and returns a client of a new user with these permissions.
func (c *cluster) addUser(name string, rights ...access.Right) client {
	ctx, plane := c.t.Context(), c.node.Plane()
	credentials, err := access.Credentials(name)
	require.NoError(c.t, err)
	role := ops.RoleUser
	if len(rights) == 0 {
		role = ops.RoleAdmin
	}
	_, err = plane.PutUser(ctx, &ops.PutUserRequest{Name: name, Role: role, Credentials: credentials})
	require.NoError(c.t, err)
	for _, r := range rights {
		_, err = plane.CreateAcls(ctx, &ops.CreateAclsRequest{ACLs: []ops.ACL{{
			ResourceType: r.ResourceType, ResourceName: r.Name, PatternType: "LITERAL",
			Principal: "User:" + name, Host: "*", Operation: string(r.Operation), Permission: "ALLOW",
		}}})
		require.NoError(c.t, err)
	}
	_, err = plane.SetAccess(ctx, &ops.SetAccessRequest{On: true})
	require.NoError(c.t, err)
	return client{t: c.t, url: c.url, user: name}
}

func TestEachRouteNeedsItsPermission(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	c.addUser("admin")
	c.refuses("GET /subjects", nil, 401)
	client{t: t, url: c.url, user: "nobody"}.refuses("GET /schemas/types", nil, 401)
	operations := []access.Operation{access.Describe, access.Write, access.Delete, access.AlterConfigs}
	onTopic, onCluster := map[access.Operation]client{}, map[access.Operation]client{}
	for _, o := range operations {
		onTopic[o], onCluster[o] = c.addUser("topic-"+string(o), o.Topic("orders")), c.addUser("cluster-"+string(o), o.Cluster())
	}
	for _, step := range []struct {
		route string
		body  any
		needs access.Operation
	}{
		{"POST /subjects/S/versions", record("R"), access.Write},
		{"GET /subjects/S/versions", nil, access.Describe},
		{"GET /subjects/S/versions/1", nil, access.Describe},
		{"GET /subjects/S/versions/1/referencedby", nil, access.Describe},
		{"POST /subjects/S", record("R"), access.Describe},
		{"POST /compatibility/subjects/S/versions", record("R"), access.Describe},
		{"PUT /config/S", `{"compatibility": "NONE"}`, access.AlterConfigs},
		{"GET /config/S", nil, access.Describe},
		{"DELETE /config/S", nil, access.AlterConfigs},
		{"PUT /mode/S", `{"mode": "READWRITE"}`, access.AlterConfigs},
		{"GET /mode/S", nil, access.Describe},
		{"DELETE /mode/S", nil, access.AlterConfigs},
		{"DELETE /subjects/S/versions/1", nil, access.Delete},
		{"DELETE /subjects/S?permanent=true", nil, access.Delete},
	} {
		ofTopic, other := strings.Replace(step.route, "/S", "/orders-key", 1), strings.Replace(step.route, "/S", "/orders", 1)
		for _, o := range operations {
			onTopic[o].refuses(other, step.body, 40301)
			if o != step.needs && step.needs != access.Describe {
				onTopic[o].refuses(ofTopic, step.body, 40301)
			}
		}
		onCluster[step.needs].refuses(ofTopic, step.body, 40301)
		onTopic[step.needs].ok(ofTopic, step.body)
		onCluster[step.needs].ok(other, step.body)
	}
	onTopic[access.AlterConfigs].refuses("PUT /config", `{"compatibility": "NONE"}`, 40301)
	onCluster[access.AlterConfigs].ok("PUT /config", `{"compatibility": "NONE"}`)
	onTopic[access.AlterConfigs].ok("PUT /mode/orders-key", `{"mode": "IMPORT"}`)
	onTopic[access.Write].refuses("POST /subjects/orders-key/versions", record("R").as(1<<31-1, 1), 40301)
}

func TestSubjectsAreGrantedByNameAndPrefix(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	c.addUser("admin")
	shop := c.addUser("shop", access.Write.Subject("common/money.proto"), access.Write.Topic("orders"))
	acl := func(permission, resourceType, prefix string) ops.ACL {
		return ops.ACL{
			ResourceType: resourceType, ResourceName: prefix, PatternType: ops.PatternPrefixed,
			Principal: "User:shop", Host: "*", Operation: string(access.Write), Permission: permission,
		}
	}
	_, err := c.node.Plane().CreateAcls(t.Context(), &ops.CreateAclsRequest{ACLs: []ops.ACL{
		acl(ops.Allow, ops.ResourceSubject, "shop"),
		acl(ops.Deny, ops.ResourceTopic, "shop-secret"),
		acl(ops.Deny, ops.ResourceSubject, "orders-k"),
	}})
	require.NoError(t, err)
	for _, subject := range []string{"common%2Fmoney.proto", "shop-com.shop.Order", "shop-value", "orders-value"} {
		shop.register(subject, record("R"))
	}
	for _, subject := range []string{"common%2Fother.proto", "shop-secret-value", "orders-key"} {
		require.Contains(t, shop.refuses("POST /subjects/"+subject+"/versions", record("R"), 40301), "SUBJECT")
	}
	shop.refuses("DELETE /subjects/shop-value", nil, 40301)

	admin := kadm.NewClient(c.kafka(kgo.SASL(plain.Auth{User: "admin", Pass: "admin"}.AsMechanism())))
	everything := kadm.NewACLs().AnyResource().ResourcePatternType(kadm.ACLPatternAny).Operations().Allow().AllowHosts().Deny().DenyHosts()
	described, err := admin.DescribeACLs(t.Context(), everything)
	require.NoError(t, err)
	require.Len(t, described[0].Described, 2, "Kafka's protocol cannot name subjects")
}

func TestARecordNamesTheUserWhoseLimitItCountsAgainst(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	admin, shop := c.addUser("admin"), c.addUser("shop", access.All.Subject("*"))
	admin.register("a", record("A"))
	shop.register("s", record("S"))
	shop.ok("PUT /config/s", `{"compatibility": "NONE"}`)
	admin.ok("DELETE /subjects/s/versions/1", nil)

	reader := c.kafka(kgo.SASL(plain.Auth{User: "admin", Pass: "admin"}.AsMechanism()), kgo.ConsumeTopics(registry.Topic))
	var owners []string
	for len(owners) < 4 {
		fetches := reader.PollFetches(t.Context())
		require.NoError(t, fetches.Err())
		for _, r := range fetches.Records() {
			decoded, err := records.Decode(r)
			require.NoError(t, err)
			if decoded.Marker == nil {
				owners = append(owners, decoded.Owner)
			}
		}
	}
	require.Equal(t, []string{"", "User:shop", "User:shop", "User:shop"}, owners)
}

func TestAReadableSchemaIncludesItsReferences(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	admin, shop := c.addUser("admin"), c.addUser("shop", access.Write.Topic("orders"))
	admin.register("money", record("Money"))
	admin.register("item", using("Item", "Money", "money"))
	admin.register("orders-value", using("Order", "Item", "item"))
	admin.register("money", record("Money", "secret?"))
	admin.register("salaries-value", using("Salary", "Money", "money"))

	shop.returns("GET /subjects", nil, `["orders-value"]`)
	require.Equal(t, 1, strings.Count(shop.ok("GET /schemas", nil), `"guid"`))
	for _, route := range []string{"/schemas/ids/3", "/schemas/ids/1", "/subjects/item/versions/1", "/subjects/money/versions/1"} {
		shop.ok("GET "+route, nil)
	}
	for _, route := range []string{"/schemas/ids/4", "/schemas/ids/5/subjects", "/subjects/money/versions/2", "/subjects/x/versions/9"} {
		shop.refuses("GET "+route, nil, 40301)
	}
	shop.returns("GET /subjects/money/versions/1/referencedby", nil, `[2]`)
	shop.ok("POST /subjects/orders-key/versions", using("Key", "Money", "money"))
	shop.refuses("POST /subjects/orders-key/versions", using("Key", "Salary", "salaries-value"), 40301)
}

func TestChangingTheTopicNeedsAlterOnTheCluster(t *testing.T) {
	t.Parallel()
	c := startCluster(t, func(c *server.Config) { c.Kafka.AutoCreateTopics = true })
	ctx, admin := t.Context(), c.addUser("admin")
	c.addUser("app", access.All.Topic("*"), access.Create.Cluster(), access.Delete.Cluster())
	c.addUser("operator", access.All.Topic("*"), access.Alter.Cluster())
	login := func(user string) *kgo.Client {
		return c.kafka(kgo.SASL(plain.Auth{User: user, Pass: user}.AsMechanism()))
	}
	app, operator := login("app"), login("operator")
	requests := kadm.NewClient(app)

	_, err := requests.CreateTopic(ctx, 1, -1, nil, registry.Topic)
	require.ErrorIs(t, err, kerr.TopicAuthorizationFailed)
	refusedOverHTTP := func(verb, body string) {
		status, response, err := client{t: t, url: "http://" + c.node.Addresses().HTTP.Listen, user: "app"}.try("POST /v1/"+verb, body)
		require.NoError(t, err)
		require.Equal(t, http.StatusForbidden, status, response)
		require.Contains(t, response, access.Alter.Cluster().String())
	}
	refusedOverHTTP("create-topics",
		`{"topics": [{"topic_id": "965eda32-dae4-4550-8201-e2bd73ab4876", "topic_name": "_schemas", "num_partitions": 1}]}`)
	metadata := &kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: new(registry.Topic)}}}
	_, err = metadata.RequestWith(ctx, operator)
	require.NoError(t, err)
	admin.register("s", record("R")) // which a topic with the default policy would refuse

	noop := func() *kgo.Record {
		return &kgo.Record{Topic: registry.Topic, Key: []byte(`{"keytype":"NOOP","magic":0}`)}
	}
	require.ErrorIs(t, app.ProduceSync(ctx, noop()).FirstErr(), kerr.TopicAuthorizationFailed)
	require.NoError(t, operator.ProduceSync(ctx, noop()).FirstErr())
	ends, err := requests.ListEndOffsets(ctx, registry.Topic)
	require.NoError(t, err)
	trimmed, _ := requests.DeleteRecords(ctx, ends.Offsets())
	require.ErrorIs(t, trimmed.Error(), kerr.TopicAuthorizationFailed)
	grown, _ := requests.CreatePartitions(ctx, 1, registry.Topic)
	require.ErrorIs(t, grown.Error(), kerr.TopicAuthorizationFailed)
	altered, _ := requests.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "cleanup.policy", Value: new("delete")}}, registry.Topic)
	require.ErrorIs(t, altered[0].Err, kerr.TopicAuthorizationFailed)
	_, err = requests.DeleteTopic(ctx, registry.Topic)
	require.ErrorIs(t, err, kerr.TopicAuthorizationFailed)
	topic, err := c.node.Plane().DescribeTopic(ctx, &ops.DescribeTopicRequest{TopicName: registry.Topic})
	require.NoError(t, err)
	refusedOverHTTP("delete-topics", `{"topic_ids": ["`+topic.TopicID.String()+`"]}`)
}

func TestListeners(t *testing.T) {
	t.Parallel()
	authority := certs.New(t)
	files, other := authority.Issue(t.TempDir()), startCluster(t)
	c := startCluster(t, func(c *server.Config) {
		c.TLS.CertFile, c.TLS.KeyFile = files.CertFile, files.KeyFile
		c.SchemaRegistry = server.SchemaRegistry{Addr: other.node.SchemaRegistryAddresses().HTTP.Listen, AnyPort: true, TLSAddr: anyPort}
	})
	require.NotEqual(t, other.url, c.url)
	status := func(url string, change func(*http.Request)) int {
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(certs.Read(t, authority.File))
		request, err := http.NewRequestWithContext(t.Context(), http.MethodDelete, url+"/config", nil)
		require.NoError(t, err)
		change(request)
		response, err := (&http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}).RoundTrip(request)
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		return response.StatusCode
	}
	require.Equal(t, http.StatusOK, status("https://"+c.node.SchemaRegistryAddresses().HTTPS.Listen, func(*http.Request) {}))
	require.Equal(t, http.StatusBadRequest, status(c.url, func(r *http.Request) { r.Host = "pages.test" }))
	require.Equal(t, http.StatusBadRequest, status(c.url, func(r *http.Request) { r.Header.Set("Origin", "http://pages.test") }))

	for says, change := range map[string]func(*server.Config){
		"set kafka.listen.addr":                      func(c *server.Config) { c.KafkaAddr = "" },
		"passwords need TLS":                         func(c *server.Config) { c.SchemaRegistry.Addr = ":8081" },
		"are required with schema.registry.tls.addr": func(c *server.Config) { c.TLS = server.TLS{} },
	} {
		config := c.config
		change(&config)
		require.ErrorContains(t, config.Validate(), says)
	}
}
