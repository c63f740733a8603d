package main

import (
	"encoding/json"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

// Each of these is the name of a topic with a table, and of the group that lags in it.
var sharedNames = []string{"bank.loans", "shop.orders"}

// role is a user of a cluster that teams share, with what they get.
type role struct {
	user, acl string
	// sees is what the rule shows, and so the command line and the web UI.
	sees []string
	// kafkaDescribes is less where only a permission on the cluster shows a name, as in Kafka.
	kafkaDescribes []string
	// seesCluster also opens the lists of the HTTP API, which are whole or denied.
	seesCluster bool
	// actions are offered for shop.orders.
	actions string
}

var roles = []role{
	{"admin", "", sharedNames, sharedNames, true,
		"alter-group alter-topic change-acls create-topic delete-group delete-topic produce read-records register-schema resend " +
			"reset-group undelete-topic"},
	{"operator", "--allow describe --cluster", sharedNames, nil, true, ""},
	{"team", "--allow all --topic shop.* --group shop.*", sharedNames[1:], sharedNames[1:], false,
		"alter-group alter-topic create-topic delete-group delete-topic produce read-records register-schema resend reset-group"},
	{"reader", "--allow read --topic shop.* --group shop.*", sharedNames[1:], sharedNames[1:], false, "read-records reset-group"},
}

// sharedCluster is one node that requires a login. Every user has the same password.
type sharedCluster struct {
	*testbed.Bed
	node         *server.Server
	passwordFile string
}

const sharedPassword = "sesame"

func startSharedCluster(t *testbed.Bed) *sharedCluster {
	config := t.NodeConfig()
	config.SchemaRegistry.Addr = "127.0.0.1:0"
	c := &sharedCluster{t, t.StartReadyNode(config), secretFile(t.T, sharedPassword)}
	anonymous := " --endpoints " + testbed.URL(c.node)
	for _, name := range sharedNames {
		typing(t.T, exitOK, "", "topic create --config table.enable=true "+name+anonymous)
		typing(t.T, exitOK, "a\nb\nc\n", "topic produce "+name+anonymous)
		typing(t.T, exitOK, "", "group reset "+name+" --topic "+name+" --to 1 --yes"+anonymous)
	}
	for _, r := range roles {
		if r.acl == "" {
			typing(t.T, exitOK, sharedPassword, "user add --admin "+r.user+anonymous)
			continue
		}
		typing(t.T, exitOK, sharedPassword, "user add "+r.user+c.as("admin"))
		typing(t.T, exitOK, "", "acl add "+r.user+" "+r.acl+c.as("admin"))
	}
	typing(t.T, exitOK, "", "access on --yes"+c.as("admin"))
	t.Eventually("the survey has both groups", func() bool {
		o, err := c.node.Plane().GetOverview(t.Context(), &api.GetOverviewRequest{Limit: 10})
		return err == nil && o.GroupCount == 2 && o.WindowMs > 0
	})
	t.Eventually("the team's table has a commit", func() bool {
		table, err := c.node.Plane().DescribeTable(t.Context(), &ops.DescribeTableRequest{TopicName: "shop.orders"})
		return err == nil && table.Version > 0
	})
	return c
}

// as returns the flags of a user. With several endpoints, a destructive command first compares their clusters.
func (c *sharedCluster) as(user string) string {
	url := testbed.URL(c.node)
	return " --endpoints " + url + "," + url + " --user " + user + " --password-file " + c.passwordFile
}

func (c *sharedCluster) request(user, method, path, body string) (status int, response string) {
	url := "http://" + user + ":" + sharedPassword + "@" + c.node.Addresses().HTTP.Advertised + path
	return c.Request(method, url, body, map[string]string{"Content-Type": "application/json"})
}

// denials returns the lines of the metric that counts what the audit log records as denied.
func (c *sharedCluster) denials() []string {
	_, page := c.request("admin", http.MethodGet, "/metrics", "")
	lines := regexp.MustCompile(`(?m)^cpnode_access_refusals_total.*`).FindAllString(page, -1)
	require.NotEmpty(c, lines)
	return lines
}

func namesWhere(holds func(name string) bool) (names []string) {
	for _, name := range sharedNames {
		if holds(name) {
			names = append(names, name)
		}
	}
	return names
}

func namesIn(text string) []string {
	return namesWhere(func(name string) bool { return strings.Contains(text, name) })
}

func TestOneRuleDecidesWhatAUserSees(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: the command line runs on real time")
	}
	testbed.RunReal(t, func(t *testbed.Bed) {
		c := startSharedCluster(t)
		before := c.denials()
		for _, r := range roles {
			c.checkRule(r)
			c.checkCommandLine(r)
			c.checkWebUI(r)
		}
		require.Equal(t, before, c.denials(), "looking at what one may see is never denied")
		for _, r := range roles {
			c.checkKafka(r)
			c.checkHTTPAPI(r)
		}
		c.checkGroupWithAHiddenTopic()
		c.checkDenialOfAnOperator()
		c.checkTopicDeniedToAnOperator()
		c.checkChangesOfATeam()
	})
}

func (c *sharedCluster) checkRule(r role) {
	guard := c.node.Plane().Guard()
	user, err := guard.Password(c.Context(), access.Peer{Port: access.PortHTTP, Private: true}, r.user, sharedPassword)
	require.NoError(c, err)
	for _, right := range []func(string) access.Right{access.Describe.Topic, access.Describe.Group} {
		require.Equal(c, r.sees, namesWhere(func(name string) bool { return guard.Sees(user, right(name)) }), r.user)
	}
}

func (c *sharedCluster) checkCommandLine(r role) {
	isPartial := !slices.Equal(r.sees, sharedNames)
	for line, row := range map[string]string{
		"topic list":                 `\nshop.orders +\S+ +1 +- +\d+ B +3 `,
		"group list":                 `\nshop.orders +Empty +0 +2 +\d+[smh]\S* +shop.orders +classic\n`,
		"table list":                 `\nkafka.shop_orders +shop.orders `,
		"cost --storage-price 0.023": `\nshop.orders .*\$`,
	} {
		printed := cpnode(c.T, strings.Fields(line+c.as(r.user))...)
		require.Equal(c, exitOK, printed.code, printed.stderr)
		require.Equal(c, r.sees, namesIn(printed.stdout), "%s as %s", line, r.user)
		require.Regexp(c, row, printed.stdout, r.user)
		require.Equal(c, isPartial, strings.Contains(printed.stderr, "that you may describe"), "%s as %s", line, r.user)
		require.NotRegexp(c, `warning|bank|\d`, printed.stderr, "%s as %s", line, r.user)
	}
	// The cluster was never restored, which only a user who may read the leader epochs finds out.
	require.Contains(c, typing(c.T, exitFailed, "", "topic restored-offsets"+c.as(r.user)), "never restored", r.user)
	described := typing(c.T, exitOK, "", "group describe shop.orders"+c.as(r.user))
	require.Regexp(c, `\nshop.orders +0 +1 +3 +2 +\d+[smh]\S* `, described, r.user)
	described = typing(c.T, exitOK, "", "table describe kafka.shop_orders"+c.as(r.user))
	require.Equal(c, strings.Contains(r.actions, "read-records"), strings.Contains(described, "COLUMN"), r.user)
}

func (c *sharedCluster) checkWebUI(r role) {
	for _, route := range []string{"list-topics", "get-overview", "get-cost", "group-ids", "groups"} {
		_, response := c.request(r.user, http.MethodPost, "/ui/api/"+route, "{}")
		require.Equal(c, r.sees, namesIn(response), "%s as %s", route, r.user)
	}
	var viewer console.Viewer
	_, response := c.request(r.user, http.MethodPost, "/ui/api/viewer", `{"topic": "shop.orders", "group_id": "shop.orders"}`)
	require.NoError(c, json.Unmarshal([]byte(response), &viewer))
	seesAll := slices.Equal(r.sees, sharedNames)
	require.Equal(c, r.seesCluster, viewer.SeesCluster, r.user)
	require.Equal(c, []bool{seesAll, seesAll}, []bool{viewer.SeesAllTopics, viewer.SeesAllGroups}, r.user)
	require.Equal(c, r.actions, strings.Join(viewer.Actions, " "), r.user)
}

func (c *sharedCluster) checkKafka(r role) {
	login := kgo.SASL(scram.Auth{User: r.user, Pass: sharedPassword}.AsSha512Mechanism())
	admin := kadm.NewClient(c.Kafka(c.node.Addresses().Kafka.Advertised, login))
	topics, err := admin.ListTopics(c.Context())
	require.NoError(c, err)
	require.Equal(c, r.kafkaDescribes, namesWhere(topics.Has), r.user)
	listed, err := admin.ListGroups(c.Context())
	require.NoError(c, err)
	require.Equal(c, r.sees, listed.Groups(), r.user)
	require.Equal(c, r.kafkaDescribes, namesWhere(func(group string) bool {
		offsets, err := admin.FetchOffsets(c.Context(), group)
		return err == nil && len(offsets) > 0
	}), r.user)
}

func (c *sharedCluster) checkHTTPAPI(r role) {
	require.Equal(c, r.sees, namesWhere(func(name string) bool {
		topic, err := c.node.Plane().DescribeTopic(c.Context(), &ops.DescribeTopicRequest{TopicName: name})
		require.NoError(c, err)
		body := `{"requests":[{"topic_id":"` + topic.TopicID.String() + `","partition":0}]}`
		status, _ := c.request(r.user, http.MethodPost, "/v1/get-leader-epochs", body)
		return status == http.StatusOK
	}), r.user)
	require.Equal(c, r.sees, namesWhere(func(topic string) bool {
		status, _ := c.request(r.user, http.MethodPost, "/v1/describe-topic", `{"topic_name": "`+topic+`"}`)
		return status == http.StatusOK
	}), r.user)
	for _, operation := range []string{"list-topics", "list-groups", "get-overview", "get-cost"} {
		status, response := c.request(r.user, http.MethodPost, "/v1/"+operation, "{}")
		if r.seesCluster {
			require.Equal(c, sharedNames, namesIn(response), "%s as %s", operation, r.user)
		} else {
			require.Equal(c, http.StatusForbidden, status, "%s as %s", operation, r.user)
		}
	}
}

// Kafka's DescribeGroups has the whole assignment of a classic group.
func (c *sharedCluster) checkGroupWithAHiddenTopic() {
	login := kgo.SASL(scram.Auth{User: "admin", Pass: sharedPassword}.AsSha512Mechanism())
	member := c.Kafka(c.node.Addresses().Kafka.Advertised, login, kgo.ConsumerGroup("shop.live"), kgo.ConsumeTopics(sharedNames...))
	require.NoError(c, member.PollFetches(c.Context()).Err())
	require.NoError(c, member.CommitUncommittedOffsets(c.Context())) // so that the group outlasts its member
	before := c.denials()
	for _, r := range roles {
		for _, line := range []string{"group list", "group describe shop.live"} {
			require.Equal(c, r.sees, namesIn(typing(c.T, exitOK, "", line+c.as(r.user))), "%s as %s", line, r.user)
		}
	}
	require.Equal(c, before, c.denials())
	require.NoError(c, member.LeaveGroupContext(c.Context()))
	typing(c.T, exitOK, "", "group delete shop.live --yes"+c.as("admin"))
}

func (c *sharedCluster) checkChangesOfATeam() {
	team := c.as("team")
	before := c.denials()
	runSteps(c.T, []step{
		{exitOK, "", "topic create shop.carts --config table.enable=true" + team, "partitions created: 1"},
		{exitOK, "", "table drop shop.orders --yes" + team, "dropped"},
		{exitOK, "", "table drop shop.carts --yes" + team, "dropped"},
		{exitOK, "", "table undelete shop.carts" + team, "restored"},
		{exitOK, "", "group reset shop.orders --to start --dry-run" + team, "only the offsets in topics that you may describe"},
		{exitOK, "", "txn list" + team, "only transactional ids that you may describe"},
		{exitOK, "", "schema list" + team, "only subjects that you may describe"},
		{exitOK, "", "schema list" + c.as("admin"), `^no subjects; [^\n]*\n$`},
		{exitOK, "", "topic alter shop.orders --config retention.ms=30d --yes" + team, "^topic shop.orders was updated"},
		{exitFailed, "n\n", "topic delete shop.orders" + team,
			`^Cluster .*restored until \S+, but only with the permission alter on the cluster`},
		{exitOK, "", "topic delete shop.orders --yes" + team,
			`^topic shop.orders deleted .* only with the permission alter on the cluster`},
		{exitFailed, "", "topic undelete bank.loans" + team, "not among the deleted topics that you may describe"},
	})
	require.Equal(c, before, c.denials(), "a permitted change is never denied")
	runSteps(c.T, []step{
		{exitFailed, "", "topic delete shop.carts --yes" + c.as("reader"), `lacks the permission DELETE on TOPIC "shop.carts"`},
		{exitFailed, "", "group delete shop.orders --yes" + c.as("operator"), "requires the permission delete on group"},
		{exitFailed, "", "group reset shop.orders --to start --yes" + c.as("operator"), "requires the permission read on group"},
		{exitFailed, "", "topic undelete shop.orders" + team, "lacks the permission ALTER on CLUSTER"},
		{exitOK, "", "topic undelete shop.orders" + c.as("admin"), "restored"},
		{exitOK, "", "topic delete shop.orders --yes" + c.as("admin"), `restores it until [^ ,]+\n$`},
		{exitOK, "", "topic delete shop.orders --now --yes" + team, `permanently\n$`},
		{exitFailed, "", "table drop shop_typo --yes" + team, "no table shop_typo that you may describe"},
	})
}

func (c *sharedCluster) checkTopicDeniedToAnOperator() {
	typing(c.T, exitOK, "", "acl add operator --deny describe --topic bank.*"+c.as("admin"))
	hidden, err := c.node.Plane().DescribeTopic(c.Context(), &ops.DescribeTopicRequest{TopicName: "bank.loans"})
	require.NoError(c, err)
	for _, operation := range []string{"list-topics", "list-tables", "get-overview", "get-cost"} {
		_, response := c.request("operator", http.MethodPost, "/v1/"+operation, "{}")
		require.Equal(c, sharedNames[1:], namesIn(response), operation)
	}
	_, metrics := c.request("operator", http.MethodGet, "/metrics", "")
	require.Equal(c, sharedNames[1:], namesIn(metrics))
	for operation, body := range map[string]string{
		"describe-topic": `{"topic_name": "bank.loans"}`,
		"describe-table": `{"name": "bank_loans"}`,
		"get-log-info":   `{"requests":[{"topic_id":"` + hidden.TopicID.String() + `","partition":0}]}`,
		"get-offsets":    `{"groups": [{"group_id": "shop.orders", "partitions": []}]}`,
	} {
		status, response := c.request("operator", http.MethodPost, "/v1/"+operation, body)
		require.Equal(c, http.StatusForbidden, status, "%s: %s", operation, response)
	}
	status, _ := c.request("operator", http.MethodGet, "/v1/watch", "")
	require.Equal(c, http.StatusForbidden, status)
	for _, line := range []string{
		"cluster status", "topic list", "topic describe shop.orders", "group list", "group describe shop.orders", "table list",
		"table describe shop.orders", "txn list", "cost --storage-price 0.023",
	} {
		require.NotContains(c, typing(c.T, exitOK, "", line+c.as("operator")), "bank", line)
	}
}

func (c *sharedCluster) checkDenialOfAnOperator() {
	typing(c.T, exitOK, "", "acl add operator --deny describe --group bank.*"+c.as("admin"))
	listed := typing(c.T, exitOK, "", "group list"+c.as("operator"))
	require.Contains(c, listed, "note: only groups that you may describe")
	require.NotContains(c, listed, "bank")
	direct := " --bootstrap-server " + c.node.Addresses().Kafka.Advertised
	require.Contains(c, typing(c.T, exitOK, "", "group list"+direct+c.as("operator")), "\nshop.orders ")
	withoutNode := direct + " --user operator --password-file " + c.passwordFile
	require.Contains(c, typing(c.T, exitOK, "", "group list"+withoutNode), "no groups that you may describe")
	require.Contains(c, typing(c.T, exitFailed, "", "group describe bank.loans"+c.as("operator")), "GROUP_AUTHORIZATION_FAILED")
}
