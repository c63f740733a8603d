package server_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

// read calls a route of the web UI as the page's user, and returns the response.
func (p page) read(route string, request fields, wantStatus int) string {
	p.Helper()
	status, body := post(p.Bed, p.server, route, request, func(r *http.Request) {
		r.Header.Set("Content-Type", "application/json")
		r.SetBasicAuth(p.user, p.user)
	})
	require.Equal(p, wantStatus, status, "%s as %s: %s", route, p.user, body)
	return string(body)
}

func readAs[Response any](p page, route string, request fields) (response Response) {
	p.Helper()
	require.NoError(p, json.Unmarshal([]byte(p.read(route, request, http.StatusOK)), &response))
	return response
}

// hiddenID sorts between the ids of the visible topics, so that it lies within the pages of a group's lag.
var hiddenID = store.TopicID{2}

// startTeams returns the page of a team, and that of an observer. Neither may see what has "secret" in its name.
func startTeams(t *testbed.Bed) (team, observer page) {
	c := t.NodeConfig()
	s := t.StartReadyNode(c)
	ctx := t.Context()
	_, err := s.Plane().CreateTopics(ctx, &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{
		{TopicID: store.TopicID{1}, TopicName: "orders", NumPartitions: 2},
		{TopicID: hiddenID, TopicName: "secret", NumPartitions: 5},
		{TopicID: store.TopicID{3}, TopicName: "refunds", NumPartitions: 1},
		{TopicID: store.TopicID{4}, TopicName: "carts", NumPartitions: 1},
		{TopicID: store.TopicID{5}, TopicName: "secret-old", NumPartitions: 1},
	}})
	require.NoError(t, err)
	_, err = s.Plane().TrashTopics(ctx, &ops.TrashTopicsRequest{TopicIDs: []store.TopicID{{4}, {5}}})
	require.NoError(t, err)
	client := kafkaClient(t, s)
	send(t, client, "orders", "tea")
	send(t, client, "secret", "1", "2", "3")
	var offsets kadm.Offsets
	for _, topic := range []string{"orders", "secret", "refunds"} {
		offsets.AddOffset(topic, 0, 0, -1)
	}
	for _, group := range []string{"billing", "secret-group"} {
		require.NoError(t, kadm.NewClient(client).CommitAllOffsets(ctx, group, offsets))
	}
	kafkaClient(t, s, kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders", "secret"), kgo.DisableAutoCommit())
	open := kafkaClient(t, s, kgo.TransactionalID("secret-transaction"))
	require.NoError(t, open.BeginTransaction())
	send(t, open, "secret", "4")

	allow(t, s, "team",
		access.Read.Topic("orders"), access.Write.Topic("refunds"), access.Describe.Topic("carts"), access.Read.Group("billing"))
	allow(t, s, "observer", access.Describe.Cluster())
	for _, resourceType := range []string{ops.ResourceTopic, ops.ResourceGroup, ops.ResourceTransactionalID} {
		_, err = s.Plane().CreateAcls(ctx, &ops.CreateAclsRequest{ACLs: []ops.ACL{{
			ResourceType: resourceType, ResourceName: "secret", PatternType: ops.PatternPrefixed, Principal: "User:observer", Host: "*",
			Operation: string(access.All), Permission: ops.Deny,
		}}})
		require.NoError(t, err)
	}
	t.Eventually("the survey has everything", func() bool {
		o, err := s.Plane().GetOverview(ctx, &api.GetOverviewRequest{Limit: 10})
		members := askConsole[console.Group](t, s, "group", console.GroupRequest{GroupID: "billing"}).Members
		return err == nil && o.GroupCount == 2 && len(o.Waiting) == 5 && len(members) == 1 && len(members[0].Assigned) == 2
	})
	return page{t, s, "team"}, page{t, s, "observer"}
}

func TestWebUIShowsOnlyWhatAUserMayDescribe(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		team, observer := startTeams(t)
		for _, p := range []page{team, observer} {
			p.seesNoSecretName()
			p.seesNoSecretFigure()
			p.isDeniedSecrets()
		}

		for _, route := range []string{"cluster", "history", "configs", "metrics"} {
			team.read(route, fields{}, http.StatusForbidden)
			require.NotContains(t, observer.read(route, fields{}, http.StatusOK), `"secret`)
		}
		require.NotContains(t, observer.read("cluster", fields{}, http.StatusOK), hiddenID.String())
		require.Empty(t, readAs[api.ClusterHealthResponse](team, "cluster-health", fields{}).Status.Members)
		require.Len(t, readAs[api.ClusterHealthResponse](observer, "cluster-health", fields{}).Status.Members, 1)
		require.Empty(t, readAs[api.GetOverviewResponse](team, "get-overview", fields{}).BytesWritten)
		bill := readAs[api.GetCostResponse](team, "get-cost", fields{"storage_price": "1000000"})
		require.Empty(t, bill.Items)
		require.Len(t, bill.Topics, 2)
		require.Positive(t, bill.Bill.Cents)
		require.Equal(t, bill.Topics[0].Bill.Cents+bill.Topics[1].Bill.Cents, bill.Bill.Cents)

		// Programs need a permission on the cluster, and a deny ACL applies to them too.
		for user, want := range map[string]string{"team": "UNAUTHORIZED", "observer": "now_ms"} {
			url := "http://" + user + ":" + user + "@" + team.server.Addresses().HTTP.Advertised + "/v1/get-overview"
			_, body := t.Request(http.MethodPost, url, "{}", map[string]string{"Content-Type": "application/json"})
			require.Contains(t, body, want)
			require.NotContains(t, body, `"secret`)
		}
	})
}

func TestAUserSeesOnlyTheirPartOfTransactions(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		_, observer := startTeams(t)
		for _, id := range []string{"first", "third"} { // the hidden one sorts between them
			open := kafkaClient(t, observer.server, kgo.TransactionalID(id))
			require.NoError(t, open.BeginTransaction())
			send(t, open, "orders", "tea")
			send(t, open, "secret", "5")
		}
		listed := readAs[ops.ListTransactionsResponse](observer, "list-transactions", fields{"limit": 1})
		require.Equal(t, "third", listed.Next)
		require.EqualValues(t, 1, listed.Transactions[0].Partitions)
		for route, request := range map[string]fields{
			"list-transactions":     {"open": true},
			"describe-transactions": {"transactional_ids": []string{"third"}},
		} {
			response := observer.read(route, request, http.StatusOK)
			require.Contains(t, response, "third")
			require.NotContains(t, response, "secret")
		}
		observer.read("describe-transactions", fields{"transactional_ids": []string{"secret-transaction"}}, http.StatusForbidden)
	})
}

func (p page) seesNoSecretName() {
	billing := fields{"group_id": "billing"}
	for _, read := range []struct {
		route   string
		request fields
		want    string
	}{
		{"viewer", fields{}, p.user}, {"cluster-health", fields{}, "node_id"}, {"get-overview", fields{}, "carts"},
		{"get-cost", fields{}, "orders"}, {"list-topics", fields{}, "carts"}, {"migration-status", fields{}, "topics"},
		{"get-group-lag", billing, "refunds"}, {"group", billing, "orders"}, {"configs", billing, "["},
		{"describe-topic", fields{"topic_name": "orders"}, "orders"}, {"describe-table", fields{"topic_name": "orders"}, "NOT_FOUND"},
		{"history", fields{"topic": "orders"}, "series"}, {"configs", fields{"topic": "orders"}, "retention.ms"},
	} {
		response := p.read(read.route, read.request, http.StatusOK)
		require.Contains(p, response, read.want, read.route)
		require.NotContains(p, response, "secret", read.route)
	}
}

func (p page) seesNoSecretFigure() {
	o := readAs[api.GetOverviewResponse](p, "get-overview", fields{"limit": 1})
	require.Equal(p, []int64{2, 3, 1, 1}, []int64{o.TopicCount, o.PartitionCount, o.GroupCount, o.Waiting[0].Count})
	require.Equal(p, o.Topics[0].Bytes, o.Bytes)
	require.Equal(p, []int64{3, 1}, []int64{o.Groups[0].Partitions, o.Groups[0].LagRecords})
	require.Empty(p, readAs[api.GetOverviewResponse](p, "get-overview", fields{"topic": "secret"}).Groups)

	var pages []string
	for request := (fields{"group_id": "billing", "limit": 2}); ; {
		lag := readAs[api.GetGroupLagResponse](p, "get-group-lag", request)
		require.EqualValues(p, 1, lag.Summary[0].LagRecords)
		var topics []string
		for _, partition := range lag.Partitions {
			topics = append(topics, partition.TopicName)
		}
		pages = append(pages, strings.Join(topics, " "))
		if len(lag.Next) == 0 {
			break
		}
		require.NotEqual(p, hiddenID, lag.Next[0].TopicID)
		request["from_topic_id"] = lag.Next[0].TopicID
		request["from_partition"] = lag.Next[0].Partition
	}
	require.Equal(p, []string{"orders orders", "refunds"}, pages)
}

func (p page) isDeniedSecrets() {
	for _, route := range []string{"describe-topic", "describe-table"} {
		p.read(route, fields{"topic_name": "secret"}, http.StatusForbidden)
		p.read(route+"?consistency=linearizable", fields{"topic_name": "secret"}, http.StatusForbidden)
	}
	p.read("describe-topic", fields{"topic_id": hiddenID}, http.StatusBadRequest)
	for _, route := range []string{"history", "configs"} {
		p.read(route, fields{"topic": "secret"}, http.StatusForbidden)
	}
	for _, route := range []string{"get-group-lag", "group", "history", "configs"} {
		p.read(route, fields{"group_id": "secret-group"}, http.StatusForbidden)
	}
	p.fails("alter-topic", fields{"name": "secret", "partitions": 9}, "UNAUTHORIZED")
	_, _, body := p.send("alter-topic", fields{"name": "secret", "partitions": 9}, nil)
	require.Contains(p, body, "UNAUTHORIZED", "the preview has the number of partitions")
	_, _, body = p.send("undelete-topic", fields{"id": store.TopicID{5}}, nil)
	require.Contains(p, body, "UNAUTHORIZED")
	require.NotContains(p, body, "secret")
}

func TestSubjectsOfAnotherRegistryAreFilteredToo(t *testing.T) {
	testbed.RunReal(t, func(t *testbed.Bed) {
		other := t.StartReadyNode(actionsConfig(t))
		for _, subject := range []string{"orders-value", "secret-value"} {
			page{t, other, ""}.do("register-schema", fields{"subject": subject, "text": `"string"`}, "")
		}
		c := t.NodeConfig()
		c.SchemaRegistry.UIURL = "http://" + other.SchemaRegistryAddresses().HTTP.Advertised
		team := page{t, t.StartReadyNode(c), "team"}
		allow(t, team.server, "team", access.Read.Topic("orders"))
		list := readAs[console.SchemaSubjects](team, "subjects", fields{})
		require.Equal(t, []any{1, "orders-value"}, []any{list.Total, list.Subjects[0].Subject})
		team.read("subject", fields{"subject": "orders-value"}, http.StatusOK)
		team.read("subject", fields{"subject": "secret-value"}, http.StatusForbidden)
	})
}

func TestTheBillOfATeamSaysThatANodeIsLeftOut(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		peers := t.ThreePeers()
		var nodes []*server.Server
		for i := range peers {
			nodes = append(nodes, t.StartNode(t.MemberConfig(t.NodeConfig(), peers, i)))
		}
		t.AwaitReady(nodes...)
		allow(t, nodes[0], "team", access.Read.Topic("orders"))
		require.NoError(t, nodes[0].Plane().CatchUp(t.Context()))
		team := page{t, nodes[0], "team"}
		require.Zero(t, readAs[api.GetCostResponse](team, "get-cost", fields{}).Silent)
		require.NoError(t, nodes[2].Close())
		t.Eventually("the bill lacks a node", func() bool { return readAs[api.GetCostResponse](team, "get-cost", fields{}).Silent == 1 })
	})
}
