package server_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

const (
	auditedPassword = "correct-horse-battery"
	// hostileText tries to end the line, forge another, and have a terminal hide both.
	hostileText = "x\"}\n{\"event\":\"forged\"}\x1b[2J\u009b\u202e"
)

type auditLine struct {
	Process, Event, User, Address, Port, Method, Action, Resource, Details, Outcome string
	Count                                                                           int
}

// auditedCluster is a node and a broker without disks that share the file of their audit log.
type auditedCluster struct {
	*testbed.Bed
	file   string
	node   *server.Server
	broker *server.Broker
	token  string // of the broker
}

func startAudited(t *testbed.Bed) *auditedCluster {
	c := actionsConfig(t)
	c.AuditLogFile = filepath.Join(c.Node.DataDir, "audit", "audit.log")
	c.AccessInitiallyOn = true
	c.AdminPasswordsDir = t.TempDir()
	c.Kafka.AutoCreateTopics = true
	require.NoError(t, os.WriteFile(filepath.Join(c.AdminPasswordsDir, "ada"), []byte(auditedPassword), 0o600))
	a := &auditedCluster{Bed: t, file: c.AuditLogFile, node: t.StartReadyNode(c)}

	allow(t, a.node, "broker", access.Alter.Cluster(), access.ClusterAction.Cluster())
	var request *ops.CreateTokenRequest
	a.token, request = access.NewToken("broker", time.Now().Add(time.Hour))
	_, err := a.node.Plane().CreateToken(t.Context(), request)
	require.NoError(t, err)
	c.AdminPasswordsDir = ""
	c.AccessInitiallyOn = false
	c.Kafka.NodeID = "b1"
	b := t.BrokerConfig(c, a.node)
	b.ControlPlane.Token = a.token
	a.broker = t.StartReadyBroker(b)
	return a
}

// closeAndRead returns the lines of one event, after it has checked that no line has a secret or text that is not escaped.
func (a *auditedCluster) closeAndRead(event string) (lines []auditLine) {
	require.NoError(a, a.broker.Close())
	require.NoError(a, a.node.Close())
	text, err := os.ReadFile(a.file)
	require.NoError(a, err)
	for _, secret := range []string{auditedPassword, a.token, "a record's value"} {
		require.NotContains(a, string(text), secret)
	}
	require.NotRegexp(a, `(salt|stored_key|server_key|hash)\\":\\"[^\\]`, string(text))
	require.False(a, bytes.ContainsFunc(text, func(r rune) bool { return r != '\n' && !unicode.IsPrint(r) }))
	for encoded := range bytes.Lines(text) {
		var l auditLine
		require.NoError(a, json.Unmarshal(encoded, &l), "%s", encoded)
		require.NotContains(a, []string{"forged", "dropped"}, l.Event)
		if l.Event == event {
			lines = append(lines, l)
		}
	}
	return lines
}

func (a *auditedCluster) kafka(login sasl.Mechanism, opts ...kgo.Opt) *kgo.Client {
	opts = append(opts, kgo.SASL(login), kgo.MetadataMinAge(10*time.Millisecond))
	return a.Kafka(a.broker.Addresses().Kafka.Advertised, opts...)
}

func (a *auditedCluster) addAdmin(name string) {
	allow(a.Bed, a.node, name)
	_, err := a.node.Plane().PutUser(a.Context(), &ops.PutUserRequest{Name: name, Role: ops.RoleAdmin})
	require.NoError(a, err)
}

// changeThroughKafka returns the action and resource of each change. The package api has the test for each change through HTTP.
func (a *auditedCluster) changeThroughKafka() []string {
	ctx := a.Context()
	client := a.kafka(scram.Auth{User: "ada", Pass: auditedPassword}.AsSha256Mechanism())
	admin := kadm.NewClient(client)
	done := func(_ any, err error) {
		a.Helper()
		require.NoError(a, err)
	}
	done(admin.CreateTopic(ctx, 1, -1, nil, "orders"))
	_, err := admin.CreateTopic(ctx, 1, -1, map[string]*string{"sasl.jaas.config": new(auditedPassword)}, "rejected")
	require.Error(a, err)
	done(admin.UpdatePartitions(ctx, 2, "orders"))
	retention := []kadm.AlterConfig{{Name: "retention.ms", Value: new("60000")}}
	done(admin.AlterTopicConfigs(ctx, retention, "orders"))
	done(admin.AlterTopicConfigsState(ctx, retention, "orders"))
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 0, -1)
	done(admin.DeleteRecords(ctx, offsets))
	for _, group := range []string{"billing", hostileText} {
		require.NoError(a, admin.CommitAllOffsets(ctx, group, offsets))
	}
	done(admin.DeleteOffsets(ctx, "billing", offsets.TopicsSet()))
	done(admin.DeleteGroup(ctx, hostileText))
	done(client.Request(ctx, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "jobs",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: new("earliest")}},
	}}}))
	done(client.Request(ctx, &kmsg.AlterShareGroupOffsetsRequest{GroupID: "jobs", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
		{Topic: "orders", Partitions: make([]kmsg.AlterShareGroupOffsetsRequestTopicPartition, 1)},
	}}))
	done(client.Request(ctx,
		&kmsg.DeleteShareGroupOffsetsRequest{GroupID: "jobs", Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: "orders"}}}))
	done(admin.AlterUserSCRAMs(ctx, nil,
		[]kadm.UpsertSCRAM{{User: "shop", Mechanism: kadm.ScramSha512, Iterations: 4096, Password: auditedPassword}}))
	acl := kadm.NewACLs().Allow("User:shop").AllowHosts("*").Topics("orders").Operations(kadm.OpWrite).
		ResourcePatternType(kadm.ACLPatternLiteral)
	done(admin.CreateACLs(ctx, acl))
	done(admin.DeleteACLs(ctx, acl))
	done(admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("shop")}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1000}},
	}}))
	done(admin.DeleteTopic(ctx, "orders"))
	done(client.Request(ctx,
		&kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: new("auto")}}}))
	level := &kgo.Record{Topic: "_schemas", Key: []byte(`{"keytype":"CONFIG","magic":0}`), Value: []byte(`{"compatibilityLevel":"FULL"}`)}
	done(client.ProduceSync(ctx, level).First())
	hostileGroup := fmt.Sprintf("GROUP %q", hostileText)
	return []string{
		`CreateTopics TOPIC "orders"`, `CreatePartitions TOPIC "orders"`, `IncrementalAlterConfigs TOPIC "orders"`,
		`AlterConfigs TOPIC "orders"`, `DeleteRecords TOPIC "orders"`, `OffsetCommit GROUP "billing"`, "OffsetCommit " + hostileGroup,
		`OffsetDelete GROUP "billing"`, "DeleteGroups " + hostileGroup, `IncrementalAlterConfigs GROUP "jobs"`,
		`AlterShareGroupOffsets GROUP "jobs"`, `DeleteShareGroupOffsets GROUP "jobs"`, `AlterUserSCRAMCredentials USER "shop"`,
		`CreateACLs TOPIC "orders"`, `DeleteACLs TOPIC "orders"`, `AlterClientQuotas CLUSTER "kafka-cluster"`,
		`DeleteTopics TOPIC "orders"`, `Metadata TOPIC "auto"`, `Produce TOPIC "_schemas"`,
	}
}

func (a *auditedCluster) changeThroughRegistry() (changes []string) {
	url := "http://ada:" + auditedPassword + "@" + a.broker.SchemaRegistryAddresses().HTTP.Advertised
	send := func(method, path, body string) {
		status, response := a.Request(method, url+path, body, map[string]string{"Content-Type": "application/json"})
		require.Equal(a, http.StatusOK, status, response)
	}
	const schema, subject = `{"schema":"\"string\""}`, `SUBJECT "s"`
	for _, step := range [][4]string{
		{"POST", "/subjects/s/versions", schema, subject},
		{"PUT", "/config/s", `{"compatibility":"NONE"}`, subject},
		{"POST", "/subjects/s/versions", `{"schema":"\"long\""}`, subject},
		{"DELETE", "/config/s", "", subject},
		{"PUT", "/mode/s", `{"mode":"READWRITE"}`, subject},
		{"DELETE", "/mode/s", "", subject},
		{"DELETE", "/subjects/s/versions/2", "", subject},
		{"PUT", "/config", `{"compatibility":"FULL"}`, `CLUSTER "kafka-cluster"`},
	} {
		send(step[0], step[1], step[2])
		changes = append(changes, "schema-registry "+step[3])
	}
	send("POST", "/subjects/s/versions", schema) // it changes nothing
	send("DELETE", "/subjects/s", "")
	return append(changes, "schema-registry "+subject)
}

func (a *auditedCluster) changeThroughWebUI() []string {
	a.addAdmin("prepares")
	a.addAdmin("clicks")
	steps := everyAction(page{a.Bed, a.node, "prepares"})
	for _, step := range steps {
		if step.name == "produce" {
			step.input["value"] = "a record's value"
		}
		page{a.Bed, a.node, "clicks"}.do(step.name, step.input, "")
	}
	return []string{
		`create-topics TOPIC "new"`, `create-topics TOPIC "kept"`, `trash-topics TOPIC "doomed"`, `ui-produce TOPIC "kept"`,
		`OffsetCommit GROUP "old"`, `DeleteGroups GROUP "old"`, `schema-registry SUBJECT "new-value"`,
		`undelete-topic TOPIC "trashed"`,
	}
}

func TestEveryChangeIsInTheAuditLogOnce(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		a := startAudited(t)
		want := map[string][]string{
			"Node:a":      {"set-access ", "put-user "},
			"User:ada":    slices.Concat(a.changeThroughRegistry(), a.changeThroughKafka()),
			"User:clicks": a.changeThroughWebUI(),
		}
		got := map[string][]string{}
		for _, l := range a.closeAndRead("change") {
			if l.User == "User:prepares" || l.Outcome == "NOT_COORDINATOR" || l.Outcome == "COORDINATOR_LOAD_IN_PROGRESS" {
				continue
			}
			if l.Resource == `TOPIC "rejected"` {
				require.Equal(t, "INVALID_CONFIG", l.Outcome)
				continue
			}
			if l.Action == "OffsetCommit" {
				require.Regexp(t, `^(orders|kept):[01]=`, l.Details)
			}
			require.Equal(t, "OK", l.Outcome, "%+v", l)
			require.Equal(t, strings.HasPrefix(l.User, "User:"), l.Address == "127.0.0.1", "%+v", l)
			got[l.User] = append(got[l.User], l.Action+" "+l.Resource)
		}
		require.Len(t, got, len(want), "%v", got)
		for user, changes := range want {
			require.ElementsMatch(t, changes, got[user], user)
		}
		require.True(t, slices.ContainsFunc(a.closeAndRead("relay"), func(l auditLine) bool {
			return l.Process == "a" && l.User == "User:broker" && l.Action == "create-topics" && l.Resource == `TOPIC "orders"`
		}))
	})
}

func TestLoginsDenialsAndReadsAreInTheAuditLog(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		a := startAudited(t)
		allow(t, a.node, "bob", access.Read.Topic("open"))
		open := ops.CreateTopic{TopicID: store.TopicID{1}, TopicName: "open", NumPartitions: 1}
		_, err := a.node.Plane().CreateTopics(t.Context(), &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{open}})
		require.NoError(t, err)
		for _, topic := range []string{"open", "closed", "closed", "closed"} {
			browsing := console.RecordsRequest{Topic: topic, Limit: 1, FieldBytes: 1024}
			post(t, a.node, "records", browsing, func(r *http.Request) { r.SetBasicAuth("bob", "bob") })
		}
		registry := a.node.SchemaRegistryAddresses().HTTP.Advertised
		t.Request(http.MethodPost, "http://ada:"+auditedPassword+"@"+registry+"/subjects/s/versions", `{"schema":"\"string\""}`,
			map[string]string{"Content-Type": "application/json"})
		t.Request(http.MethodGet, "http://bob:bob@"+registry+"/schemas/ids/1", "", nil)
		version := testbed.URL(a.node) + "/version"
		t.Request(http.MethodGet, version, "", nil)
		t.Request(http.MethodGet, strings.Replace(version, "//", "//"+a.token+":x@", 1), "", nil)
		require.Error(t, a.kafka(plain.Auth{User: hostileText, Pass: auditedPassword}.AsMechanism()).Ping(t.Context()))
		require.Error(t, a.kafka(scram.Auth{User: "ada", Pass: "wrong"}.AsSha512Mechanism()).Ping(t.Context()))
		_, err = kadm.NewClient(a.kafka(plain.Auth{User: "ada", Pass: auditedPassword}.AsMechanism())).ListBrokers(t.Context())
		require.NoError(t, err)

		var logins []string
		for _, l := range a.closeAndRead("login") {
			logins = append(logins, strings.Join([]string{l.Port, l.Method, l.User, l.Outcome}, " | "))
		}
		slices.Sort(logins)
		const unknown = " | the user does not exist or has no password"
		require.Equal(t, []string{
			"http | none |  | authentication required: provide a user name and password, a token or a client certificate",
			"http | password | User:(unknown)" + unknown,
			"http | password | User:ada | OK",
			"http | password | User:bob | OK",
			"http | token | User:broker | OK",
			"kafka | PLAIN | User:(unknown)" + unknown,
			"kafka | PLAIN | User:ada | OK",
			"kafka | SCRAM-SHA-512 | User:ada | wrong password",
		}, slices.Compact(logins))
		denied := auditLine{
			Process: "a", Event: "denial", User: "User:bob", Address: "127.0.0.1", Port: "http",
			Action: "READ", Resource: `TOPIC "closed"`, Details: "ui-records", Outcome: "denied",
		}
		repeated := denied
		repeated.Count = 2
		deniedSchema := denied
		deniedSchema.Action = "DESCRIBE"
		deniedSchema.Resource = `SUBJECT "s"`
		deniedSchema.Details = "GET /schemas/ids/{id}"
		require.ElementsMatch(t, []auditLine{denied, repeated, deniedSchema}, a.closeAndRead("denial"))
		require.Equal(t, []auditLine{{
			Process: "a", Event: "read", User: "User:bob", Address: "127.0.0.1", Port: "http",
			Action: "ui-records", Resource: `TOPIC "open"`, Details: "[]", Outcome: "OK",
		}}, a.closeAndRead("read"))
	})
}

func TestFirstReadsAndWritesOfKafkaClientsAreInTheAuditLog(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		a := startAudited(t)
		ctx := a.Context()
		connect := func(user string, opts ...kgo.Opt) *kgo.Client {
			a.addAdmin(user)
			return a.kafka(plain.Auth{User: user, Pass: user}.AsMechanism(), opts...)
		}
		writer := connect("writer")
		_, err := kadm.NewClient(writer).CreateTopics(ctx, 1, -1, nil, "orders", "empty")
		require.NoError(t, err)
		_, err = writer.Request(ctx, &kmsg.AlterShareGroupOffsetsRequest{GroupID: "jobs", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
			{Topic: "orders", Partitions: make([]kmsg.AlterShareGroupOffsetsRequestTopicPartition, 1)},
		}})
		require.NoError(t, err)
		reader := connect("reader", kgo.ConsumeTopics("orders", "empty"))
		for range 3 {
			send(t, writer, "orders", "a record's value")
			require.NoError(t, reader.PollFetches(ctx).Err())
		}
		worker := connect("worker", kgo.ShareGroup("jobs"), kgo.ConsumeTopics("orders"))
		require.NoError(t, worker.PollFetches(ctx).Err())
		worker.Close()
		reader.Close()

		var got []string
		for _, l := range slices.Concat(a.closeAndRead("write"), a.closeAndRead("read")) {
			got = append(got, strings.Join([]string{l.Event, l.User, l.Address, l.Port, l.Action, l.Resource, l.Outcome}, " "))
		}
		require.Equal(t, []string{
			`write User:writer 127.0.0.1 kafka Produce TOPIC "orders" OK`,
			`read User:reader 127.0.0.1 kafka Fetch TOPIC "orders" OK`,
			`read User:worker 127.0.0.1 kafka ShareFetch TOPIC "orders" OK`,
		}, got)
	})
}

func TestUnusableAuditLogStopsTheStart(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		c := t.NodeConfig()
		c.AuditLogFile = t.TempDir()
		require.ErrorContains(t, c.CheckFiles(t.Context()), "audit.log.file: ")
		_, err := server.Start(t.Context(), c)
		require.ErrorContains(t, err, "audit.log.file: ")
		entries, err := os.ReadDir(c.Node.DataDir)
		require.NoError(t, err)
		require.Empty(t, entries)
	})
}

func TestStatusShowsDroppedAuditEvents(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		a := startAudited(t)
		t.Eventually("a directory in place of the file", func() bool { // a line may create the file again in between
			return os.Remove(a.file) == nil && os.Mkdir(a.file, 0o700) == nil
		})
		admin := kadm.NewClient(a.kafka(scram.Auth{User: "ada", Pass: auditedPassword}.AsSha256Mechanism()))
		_, err := admin.CreateTopic(t.Context(), 1, -1, nil, "unrecorded")
		require.NoError(t, err)
		awaitFinding(t, a.node, "its audit log has recently dropped events")
	})
}
