package server_test

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/server/internal/action"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

type fields = map[string]any

// page calls the actions as the web UI does. The password of its user, if it has one, is the user's name.
type page struct {
	*testbed.Bed
	server *server.Server
	user   string
}

func (p page) send(name string, input fields, c *action.Confirmation) (status int, response action.Response, body string) {
	p.Helper()
	status, text := post(p.Bed, p.server, "actions/"+name, fields{"input": input, "confirmation": c}, func(r *http.Request) {
		r.Header.Set("X-Cpnode-Page", "1")
		if p.user != "" {
			r.SetBasicAuth(p.user, p.user)
		}
	})
	require.NoError(p, json.Unmarshal(text, &response))
	return status, response, string(text)
}

func (p page) preview(name string, input fields) *action.Preview {
	p.Helper()
	_, response, body := p.send(name, input, nil)
	require.NotNil(p, response.Preview, body)
	return response.Preview
}

// try accepts the preview, if there is one.
func (p page) try(name string, input fields) (status int, body string) {
	p.Helper()
	status, response, body := p.send(name, input, nil)
	if response.Preview != nil {
		status, _, body = p.send(name, input, &response.Preview.Confirmation)
	}
	return status, body
}

func (p page) do(name string, input fields, done string) {
	p.Helper()
	_, body := p.try(name, input)
	require.Contains(p, body, `{"done":"`+done)
}

func (p page) fails(name string, input fields, why string) {
	p.Helper()
	status, body := p.try(name, input)
	require.Contains(p, body, why)
	require.GreaterOrEqual(p, status, http.StatusBadRequest)
}

// outdated confirms a preview that no longer holds, and returns the new one.
func (p page) outdated(name string, input fields, old *action.Preview) *action.Preview {
	p.Helper()
	_, response, body := p.send(name, input, &old.Confirmation)
	require.True(p, response.Preview != nil && response.Preview.Outdated, body)
	return response.Preview
}

func (p page) topic(name string) *ops.DescribeTopicResponse {
	described, err := p.server.Plane().DescribeTopic(p.Context(), &ops.DescribeTopicRequest{TopicName: name})
	require.NoError(p, err)
	return described
}

func (p page) committed(group string) (offsets []int64) {
	lag, err := p.server.Plane().GetGroupLag(p.Context(), &api.GetGroupLagRequest{GroupID: group, Limit: 10})
	require.NoError(p, err)
	for _, partition := range lag.Partitions {
		offsets = append(offsets, partition.Offset)
	}
	return offsets
}

func (p page) write(topic string, values ...string) {
	p.Helper()
	for _, value := range values {
		p.do("produce", fields{"topic": topic, "key": "k", "value": value, "partition": 0}, "The record was written")
	}
}

func actionsConfig(t *testbed.Bed) server.Config {
	c := t.NodeConfig()
	c.SchemaRegistry.Addr, c.Kafka.AutoCreateTopics = "127.0.0.1:0", false
	return c
}

const (
	orderSchema   = `{"type":"record","name":"Order","fields":[{"name":"id","type":"long"}%s]}`
	optionalField = `,{"name":"note","type":"string","default":""}`
)

func TestWebUIActions(t *testing.T) {
	for name, test := range map[string]func(page){
		"create": testCreating, "alter": testAltering, "delete": testDeleting, "produce": testProducing,
		"reset": testResetting, "group with members": testActiveGroup, "schemas": testSchemas,
	} {
		t.Run(name, func(t *testing.T) {
			testbed.Run(t, func(t *testbed.Bed) {
				test(page{Bed: t, server: t.StartReadyNode(actionsConfig(t))})
			})
		})
	}
}

func testCreating(p page) {
	_, response, body := p.send("create-topic", fields{"name": "new", "partitions": 3, "config": fields{"retention.ms": "7d"}}, nil)
	require.Equal(p, "Topic new was created with 3 partitions.", response.Done, body)
	require.Equal(p, "604800000", p.topic("new").Config["retention.ms"])
	p.fails("create-topic", fields{"name": "new", "partitions": 4}, "TOPIC_ALREADY_EXISTS")
	require.Len(p, p.topic("new").Logs, 3)
	p.fails("create-topic", fields{"name": "bad", "partitions": 1, "config": fields{"retention.ms": "soon"}}, "retention.ms")
	p.fails("create-topic", fields{"name": "bad", "partitions": 0}, "partitions: must be")
	p.fails("create-topic", fields{"name": "bad", "replicas": 3}, "unknown field")
	p.fails("truncate-topic", nil, "no such action")

	asked := p.preview("create-topic", fields{"name": "inert", "partitions": 1, "config": fields{"min.insync.replicas": "2"}})
	require.Contains(p, asked.Warnings[0], "min.insync.replicas=2 has no effect")
	require.Equal(p, ops.UnknownTopicOrPartition, p.topic("inert").Error)
}

func testAltering(p page) {
	p.do("create-topic", fields{"name": "aging", "partitions": 1}, "Topic")
	old := &kgo.Record{Topic: "aging", Timestamp: time.Now().Add(-48 * time.Hour)}
	require.NoError(p, kafkaClient(p.Bed, p.server).ProduceSync(p.Context(), old).FirstErr())
	shorter := fields{"name": "aging", "config": fields{"retention.ms": "1d"}}
	asked := p.preview("alter-topic", shorter)
	require.Equal(p, "With this change, retention permanently deletes about 1 record of topic aging. Change topic aging?", asked.Question)
	require.True(p, asked.Destructive)
	p.outdated("alter-topic", fields{"name": "aging", "config": fields{"retention.ms": "1h"}}, asked)

	p.do("alter-topic", fields{"name": "aging", "partitions": 2, "config": fields{"retention.ms": "30d"}}, "Topic aging was changed")
	require.Equal(p, []string{"retention.ms", "2592000000", "86400000"}, p.outdated("alter-topic", shorter, asked).Table[1])
	require.Equal(p, "2592000000", p.topic("aging").Config["retention.ms"])
	require.Len(p, p.topic("aging").Logs, 2)

	asTable := fields{"name": "aging", "config": fields{"table.enable": "true"}}
	require.Contains(p, p.preview("alter-topic", asTable).Warnings[0], "set table.format=json")

	compact := fields{"name": "aging", "config": fields{"cleanup.policy": "compact"}}
	require.Contains(p, p.preview("alter-topic", compact).Question, "Compaction permanently deletes")
	p.do("alter-topic", fields{"name": "aging", "unset": []string{"retention.ms"}}, "Topic")
	require.NotEqual(p, "2592000000", p.topic("aging").Config["retention.ms"])
	p.fails("alter-topic", fields{"name": "aging", "partitions": 1}, "none can be removed")
	p.fails("alter-topic", fields{"name": "aging", "partitions": 2}, "nothing to change")
	p.fails("alter-topic", fields{"name": "absent", "partitions": 2}, "does not exist")
}

func testDeleting(p page) {
	create, remove := fields{"name": "carts", "partitions": 1}, fields{"name": "carts"}
	p.do("create-topic", create, "Topic")
	p.write("carts", "socks")
	first, asked := p.topic("carts").TopicID, p.preview("delete-topic", remove)
	require.Contains(p, asked.Question, "It can be restored until")
	p.do("delete-topic", remove, "Topic carts was deleted. It can be restored")

	require.Contains(p, p.preview("create-topic", create).Warnings[0], "its records are in the trash")
	p.do("create-topic", create, "Topic")
	p.write("carts", "lamp")
	p.outdated("delete-topic", remove, asked) // it was about the first topic of that name
	p.fails("undelete-topic", fields{"id": first}, `restore this one under another name"`)
	p.do("undelete-topic", fields{"id": first, "name": "carts-old"}, "Topic carts-old was restored")
	require.Equal(p, []string{"socks"}, gists(browseAll(p.Bed, p.server, console.RecordsRequest{Topic: "carts-old"})))

	remove["permanent"] = true
	require.Contains(p, p.preview("delete-topic", remove).Question, "This cannot be undone.")
	p.do("delete-topic", remove, "Topic carts was deleted permanently")
}

func testProducing(p page) {
	p.do("create-topic", fields{"name": "prices", "partitions": 2, "config": fields{"cleanup.policy": "compact"}}, "Topic")
	p.do("produce", fields{"topic": "prices", "partition": 1, "key": "k", "value": "two\nlines\n", "headers": [][]string{{"by", "ada"}}},
		"The record was written to partition 1 of prices, at offset 0.")
	p.do("produce", fields{"topic": "prices", "partition": 1, "key": "empty", "value": ""}, "The record")
	p.do("produce", fields{"topic": "prices", "partition": 1, "key": "gone"}, "The record")
	records := browseAll(p.Bed, p.server, console.RecordsRequest{Topic: "prices"})
	require.Equal(p, []any{"two\nlines\n", "ada", int64(0), int64(-1)},
		[]any{string(records[0].Value.Bytes), string(records[0].Headers[0].Value.Bytes), records[1].Value.Size, records[2].Value.Size})
	p.fails("produce", fields{"topic": "prices", "value": "v"}, "a compacted topic requires a key")
	p.fails("produce", fields{"topic": "prices", "partition": 2}, "has no partition 2")
	p.fails("produce", fields{"topic": "absent"}, "does not exist")
}

func testResetting(p page) {
	p.do("create-topic", fields{"name": "bills", "partitions": 1}, "Topic")
	p.write("bills", "a", "b")
	p.fails("reset-group", fields{"group_id": "billing", "to": "start"}, "does not exist")
	p.do("reset-group", fields{"group_id": "billing", "topic": "bills", "to": "start"}, "The offsets of new group billing")

	toEnd := fields{"group_id": "billing", "to": "end"}
	asked := p.preview("reset-group", toEnd)
	require.Equal(p, []string{"bills", "0", "0", "2", "+2", "0"}, asked.Table[1])
	require.Equal(p, []int64{0}, p.committed("billing"))
	p.write("bills", "c")
	_, response, body := p.send("reset-group", toEnd, &asked.Confirmation)
	require.NotEmpty(p, response.Done, body)
	require.Equal(p, []int64{2}, p.committed("billing"), "a record that came after the preview is not skipped")

	back, remove := fields{"group_id": "billing", "shift_by": "-1"}, fields{"group_id": "billing"}
	asked, deletion := p.preview("reset-group", back), p.preview("delete-group", remove)
	p.do("reset-group", back, "The offsets")
	p.outdated("reset-group", back, asked)
	p.outdated("delete-group", remove, deletion)
	require.Equal(p, []int64{1}, p.committed("billing"))
	require.Contains(p, p.preview("reset-group", fields{"group_id": "billing", "to": "99"}).Warnings[0], "beyond the end")
	p.fails("reset-group", fields{"group_id": "billing", "to": "soon"}, "is not start, end")
	p.do("delete-group", remove, "Group billing was deleted")
	require.Empty(p, p.committed("billing"))
}

func testActiveGroup(p page) {
	p.do("create-topic", fields{"name": "jobs", "partitions": 1}, "Topic")
	p.write("jobs", "a")
	reset := fields{"group_id": "workers", "topic": "jobs", "to": "end"}
	asked := p.preview("reset-group", reset)
	member := kafkaClient(p.Bed, p.server, kgo.ConsumerGroup("workers"), kgo.ConsumeTopics("jobs"), kgo.DisableAutoCommit())
	require.NoError(p, member.PollFetches(p.Context()).Err())
	_, _, body := p.send("reset-group", reset, &asked.Confirmation)
	require.Contains(p, body, "stop its consumers first")
	p.fails("delete-group", fields{"group_id": "workers"}, "stop its consumers first")
}

func testSchemas(p page) {
	version := func(more string) fields {
		return fields{"subject": "orders-value", "type": "AVRO", "text": fmt.Sprintf(orderSchema, more)}
	}
	early := p.preview("register-schema", version(optionalField))
	require.Equal(p, "Create subject orders-value with this schema?", early.Question)
	p.do("register-schema", version(""), "The schema was registered")
	require.Contains(p, p.outdated("register-schema", version(optionalField), early).Question, "after version 1")
	p.fails("register-schema", version(""), "already has this schema, as version 1")
	p.fails("register-schema", version(`,{"name":"total","type":"long"}`), "not compatible with orders-value")
	p.do("register-schema", version(optionalField), "The schema was registered")
	p.do("register-schema", fields{
		"subject": "lists", "type": "AVRO", "text": `{"type":"array","items":"Order"}`, "references": []string{"Order=orders-value:1"},
	}, "The schema was registered")

	p.do("create-topic", fields{"name": "orders", "partitions": 1}, "Topic")
	record := fields{"topic": "orders", "value": `{"id":9007199254740993}`, "value_schema": fields{"subject": "orders-value:1"}}
	p.do("produce", record, "The record")
	record["value"] = `{"id":"one"}`
	p.fails("produce", record, "value: ")
	records := browseAll(p.Bed, p.server, console.RecordsRequest{Topic: "orders"})
	require.Len(p, records, 1)
	require.Equal(p, `{"id":9007199254740993}`, string(records[0].Value.Decoded.JSON.Bytes))

	p.fails("alter-topic", fields{"name": "_schemas", "config": fields{"cleanup.policy": "delete"}}, "must stay compact")
	require.Contains(p, p.preview("delete-topic", fields{"name": "_schemas"}).Warnings[0], "holds the schemas of the registry")
}

type step struct {
	name  string
	input fields
	right access.Right
}

// everyAction prepares a node so that each step succeeds for a user with its permission, and who may describe everything.
func everyAction(p page) []step {
	for _, name := range []string{"kept", "doomed", "trashed"} {
		p.do("create-topic", fields{"name": name, "partitions": 1}, "Topic")
	}
	trashed := p.topic("trashed").TopicID
	p.do("delete-topic", fields{"name": "trashed"}, "Topic")
	p.do("reset-group", fields{"group_id": "old", "topic": "kept", "to": "start"}, "The offsets")
	return []step{
		{"create-topic", fields{"name": "new", "partitions": 1}, access.Create.Topic("new")},
		{"alter-topic", fields{"name": "kept", "partitions": 2}, access.Alter.Topic("kept")},
		{"delete-topic", fields{"name": "doomed"}, access.Delete.Topic("doomed")},
		{"produce", fields{"topic": "kept", "value": strings.Repeat("v", 10_000)}, access.Write.Topic("kept")},
		// The reset names its partition, because the broker may learn of the added partition between the preview and the confirmation.
		{"reset-group", fields{"group_id": "old", "topic": "kept", "partitions": []int{0}, "to": "end"}, access.Read.Group("old")},
		{"delete-group", fields{"group_id": "old"}, access.Delete.Group("old")},
		{"register-schema", fields{"subject": "new-value", "type": "AVRO", "text": `"string"`}, access.Write.Topic("new")},
		{"undelete-topic", fields{"id": trashed}, access.Alter.Cluster()},
	}
}

func TestWebUIActionsHaveTheUsersPermissionsQuotasAndAuditLines(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		c := actionsConfig(t)
		log, err := os.Create(filepath.Join(t.TempDir(), "log"))
		require.NoError(t, err)
		t.Cleanup(func() { log.Close() })
		c.Logger = slog.New(slog.NewTextHandler(log, nil))
		s := t.StartReadyNode(c)
		steps := everyAction(page{Bed: t, server: s})
		base := []access.Right{
			access.Describe.Cluster(), access.Describe.Group("*"), access.Read.Topic("*"), access.AlterConfigs.Topic("kept"),
		}
		allow(t, s, "observer", base...)
		allow(t, s, "writer", access.Write.Topic("*"), access.Delete.Topic("*"))
		for _, step := range steps {
			allow(t, s, step.name, append(base, step.right)...)
		}
		_, err = s.Plane().AlterQuota(t.Context(), &ops.AlterQuotaRequest{Entity: ops.QuotaEntity{User: "produce"}, ProducerByteRate: 1000})
		require.NoError(t, err)
		_, err = s.Plane().SetAccess(t.Context(), &ops.SetAccessRequest{On: true})
		require.NoError(t, err)

		for _, step := range steps {
			for _, caller := range []struct {
				user   string
				status int
			}{{"", http.StatusUnauthorized}, {"observer", http.StatusForbidden}, {step.name, http.StatusOK}} {
				status, body := page{t, s, caller.user}.try(step.name, step.input)
				require.Equal(t, caller.status, status, "%s as %q: %s", step.name, caller.user, body)
			}
		}
		page{t, s, "writer"}.fails("produce", fields{"topic": "_schemas", "key": "k", "value": "v"}, "also alter on the cluster")
		page{t, s, "writer"}.fails("delete-topic", fields{"name": "_schemas"}, "UNAUTHORIZED")

		lines, err := os.ReadFile(log.Name())
		require.NoError(t, err)
		for _, user := range []string{"create-topic", "alter-topic", "delete-topic", "undelete-topic", "delete-group"} {
			require.Regexp(t, `cluster change requested.* user=User:`+user+` address=127.0.0.1`, string(lines))
		}
		t.Eventually("the quota throttles its user", func() bool {
			page{t, s, "produce"}.try("produce", steps[3].input)
			_, metrics := t.Request(http.MethodGet, "http://observer:observer@"+s.Addresses().HTTP.Advertised+"/metrics", "", nil)
			return throttled.MatchString(metrics)
		})
	})
}

var throttled = regexp.MustCompile(`throttle\w*_seconds_total\{[^}]*\} [1-9]`)

func TestOtherSitesChangeNothing(t *testing.T) {
	for _, host := range []string{"127.0.0.1", "0.0.0.0"} {
		t.Run(host, func(t *testing.T) {
			testbed.Run(t, func(t *testbed.Bed) {
				c := actionsConfig(t)
				c.HTTPAddr, c.SchemaRegistry.Addr, c.HTTPInsecure, c.AllowedHosts = host+":0", host+":0", true, "proxy.test"
				c.HTTPAdvertise = "127.0.0.1:7480"
				testOtherSites(t, t.StartReadyNode(c), host == "127.0.0.1")
			})
		})
	}
}

func TestOtherSitesReadNothing(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		c := actionsConfig(t)
		c.HTTPAddr, c.SchemaRegistry.Addr, c.HTTPInsecure, c.AllowedHosts = "0.0.0.0:0", "0.0.0.0:0", true, "proxy.test"
		c.HTTPAdvertise = "127.0.0.1:7480"
		s := t.StartReadyNode(c)
		node, registry := onLoopback(s.Addresses().HTTP), onLoopback(s.SchemaRegistryAddresses().HTTP)
		get := func(url, host string, isBrowser bool) int {
			headers := map[string]string{"Host": host}
			if isBrowser {
				headers["Accept-Language"] = "en"
			}
			status, _ := t.Request(http.MethodGet, url, "", headers)
			return status
		}
		for _, url := range []string{node + "/v1/backup", node + "/session", node + "/iceberg/v1/config", registry + "/subjects"} {
			for _, host := range []string{"other.test", "cpnode.svc.other.test"} {
				require.GreaterOrEqual(t, get(url, host, false), http.StatusBadRequest, "%s at %s", url, host)
			}
			for _, host := range []string{"proxy.test", "10.0.0.1:7480", "cpnode:7480", "cpnode.kafka.svc.cluster.local"} {
				require.Equal(t, http.StatusOK, get(url, host, true), "%s at %s", url, host)
			}
		}
		require.Equal(t, http.StatusOK, get(node+"/readyz", "other.test", false))
		require.Equal(t, http.StatusOK, get(node+"/metrics", "other.test", false))
		require.Equal(t, http.StatusBadRequest, get(node+"/metrics", "other.test", true))

		page := map[string]string{"Host": "other.test", "Origin": "http://other.test", "Content-Type": "application/json"}
		_, body := t.Request(http.MethodPost, node+"/v1/list-topics", "{}", page)
		require.Contains(t, body, "http.allowed.hosts")
	})
}

func onLoopback(a server.Address) string {
	_, port, _ := net.SplitHostPort(a.Listen)
	return "http://127.0.0.1:" + port
}

func testOtherSites(t *testbed.Bed, s *server.Server, loopback bool) {
	type headers = map[string]string
	node, registry, sent := onLoopback(s.Addresses().HTTP), onLoopback(s.SchemaRegistryAddresses().HTTP), 0
	const create = "/ui/api/actions/create-topic"
	changes := map[string]string{
		node + create:                                          `{"input": {"name": "t#", "partitions": 1}}`,
		node + "/v1/alter-quota":                               `{"entity": {"user": "u#"}, "producer_byte_rate": 1}`,
		registry + "/subjects/a/versions":                      `{"schema": "\"string\""}`,
		node + api.SchemaRegistryPath + "/subjects/b/versions": `{"schema": "\"string\""}`,
	}
	for url, format := range changes {
		try := func(more headers) (int, string) {
			sent++
			all := headers{"X-Cpnode-Page": "1", "Content-Type": "application/json"}
			maps.Copy(all, more)
			return t.Request(http.MethodPost, url, strings.ReplaceAll(format, "#", fmt.Sprint(sent)), all)
		}
		for why, h := range map[string]headers{
			"another site":         {"Origin": "https://other.test", "Sec-Fetch-Site": "cross-site"},
			"another port":         {"Origin": "http://127.0.0.1:1", "Sec-Fetch-Site": "same-site"},
			"no fetch metadata":    {"Origin": "http://other.test", "Content-Type": "text/plain"},
			"a sandboxed frame":    {"Origin": "null"},
			"a rebound name":       {"Origin": "http://other.test", "Host": "other.test"},
			"with a made-up login": {"Origin": "http://other.test", "Host": "other.test", "Authorization": "Bearer x"},
		} {
			status, body := try(h)
			require.GreaterOrEqual(t, status, http.StatusBadRequest, "%s, %s", url, why)
			require.Regexp(t, "cross-origin|http.allowed.hosts", body, "%s, %s", url, why)
		}
		allowed := []headers{
			{}, {"Origin": "http://localhost:1", "Host": "localhost:1"}, {"Origin": "http://proxy.test", "Host": "proxy.test"},
			{"Origin": "https://proxy.test", "Sec-Fetch-Site": "same-origin"}, // a proxy has replaced Host
		}
		if !loopback {
			allowed = append(allowed, headers{"Host": "any-name.test"}) // a program
		}
		for _, h := range allowed {
			status, body := try(h)
			require.Equal(t, http.StatusOK, status, "%s, %v: %s", url, h, body)
		}
	}
	const form = `{"input": {"name": "form", "partitions": 1}}`
	_, body := t.Request(http.MethodPost, node+create, form, headers{"Content-Type": "text/plain"})
	require.Contains(t, body, "X-Cpnode-Page: is missing")
	status, _ := t.Request(http.MethodGet, node+create, "", headers{"X-Cpnode-Page": "1"})
	require.Equal(t, http.StatusMethodNotAllowed, status)
	require.Equal(t, ops.UnknownTopicOrPartition, page{Bed: t, server: s}.topic("form").Error)
}

func TestReadOnlyWebUI(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		c := actionsConfig(t)
		s := t.StartReadyNode(c)
		steps := everyAction(page{Bed: t, server: s})
		require.NoError(t, s.Close())
		c.UIReadOnly = true
		p := page{Bed: t, server: t.StartReadyNode(c)}
		for _, step := range steps {
			p.fails(step.name, step.input, "`ui.read.only` is set")
		}
		_, _, offered := p.send("list", nil, nil)
		require.Contains(t, offered, `"read_only":true`)
		createTopic(t, p.server, "by-a-client", 1, nil)
	})
}

func TestWebUISaysWhatItsNodeCannotDo(t *testing.T) {
	testbed.RunReal(t, func(t *testbed.Bed) {
		other := t.StartReadyNode(actionsConfig(t))
		c := t.NodeConfig()
		c.KafkaAddr, c.SchemaRegistry.UIURL = "", "http://"+other.SchemaRegistryAddresses().HTTP.Advertised
		p := page{Bed: t, server: t.StartReadyNode(c)}
		p.do("create-topic", fields{"name": "orders", "partitions": 1}, "Topic")
		_, _, offered := p.send("list", nil, nil)
		for _, name := range []string{"produce", "reset-group", "delete-group"} {
			p.fails(name, nil, "this node has no Kafka listener")
			require.Contains(t, offered, `"`+name+`":"this node has no Kafka listener`)
		}
		p.fails("register-schema", fields{"subject": "s", "text": `"string"`}, "the web UI only reads it")
	})
}

// The brokers have no listener named PLAINTEXT, as in a cluster that has only TLS.
func TestWebUIChangesGroupsOfOtherCoordinators(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		c := actionsConfig(t)
		c.KafkaAddr, c.KafkaListeners, c.KafkaProtocolMap = "", "INSIDE://127.0.0.1:0", "INSIDE:PLAINTEXT"
		p := page{Bed: t, server: t.StartReadyNode(c)}
		b := t.BrokerConfig(c, p.server)
		t.StartReadyBroker(b)
		admin := kadm.NewClient(t.Kafka(p.server.KafkaListeners()[0].Advertised, kgo.MetadataMinAge(10*time.Millisecond)))
		t.Eventually("the node knows both brokers", func() bool {
			brokers, _ := admin.ListBrokers(t.Context())
			return len(brokers) == 2
		})
		p.do("create-topic", fields{"name": "orders", "partitions": 1}, "Topic")
		p.write("orders", "a")
		p.do("register-schema", fields{"subject": "orders-value", "text": `"string"`}, "The schema was registered")
		coordinators := map[int32]bool{}
		for i := 0; len(coordinators) < 2; i++ {
			require.Less(t, i, 40)
			group := fmt.Sprint("group-", i)
			p.do("reset-group", fields{"group_id": group, "topic": "orders", "to": "end"}, "The offsets")
			require.Equal(t, []int64{1}, p.committed(group))
			coordinators[admin.FindGroupCoordinators(t.Context(), group)[group].NodeID] = true
			p.do("delete-group", fields{"group_id": group}, "Group")
		}
	})
}
