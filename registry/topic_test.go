package registry_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/registry"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/store"
)

func TestBrokersRegisterAtOnce(t *testing.T) {
	t.Parallel()
	const each = 15
	c := startCluster(t)
	brokers := []client{c.client, c.addBroker(), c.addBroker()}
	var running sync.WaitGroup
	for i, b := range brokers {
		running.Go(func() {
			for n := range each {
				_, _, err := b.try("POST /subjects/s/versions", record("R", fmt.Sprintf("f%d_%d?", i, n)))
				assert.NoError(t, err)
			}
		})
	}
	running.Wait()
	texts := map[string]bool{}
	for n := 1; n <= each*len(brokers); n++ {
		s := brokers[n%len(brokers)].schema(fmt.Sprint("GET /subjects/s/versions/", n), nil)
		require.Equal(t, n, s.ID)
		texts[s.Text] = true
	}
	require.Len(t, texts, each*len(brokers))
	id := brokers[1].register("t", record("T"))
	brokers[2].ok(fmt.Sprint("GET /schemas/ids/", id), nil)
}

func TestAHitByIDNeedsNoControlPlane(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	b := c.addBroker()
	b.register("s", record("R"))
	require.NoError(t, c.node.Close())
	b.ok("GET /schemas/ids/1", nil)
}

func TestRecordsHaveConfluentsFormat(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	guid := c.schema("POST /subjects/s/versions", schema{Text: `"int"`}).GUID
	c.ok("PUT /config", `{"compatibility": "FULL"}`)
	c.ok("PUT /mode/s", `{"mode": "READWRITE"}`)
	c.ok("DELETE /subjects/s", nil)
	c.ok("DELETE /subjects/s?permanent=true", nil)
	isMarker := func(line string) bool {
		return strings.HasPrefix(line, `{"keytype":"NOOP","subject":"__cpnode","magic":0}`)
	}
	require.Equal(t, []string{
		`{"keytype":"SCHEMA","subject":"s","version":1,"magic":1}` + "\t" +
			`{"subject":"s","version":1,"id":1,"guid":"` + guid + `","schema":"\"int\"","deleted":false}`,
		`{"keytype":"CONFIG","subject":null,"magic":0}` + "\t" + `{"compatibilityLevel":"FULL"}`,
		`{"keytype":"MODE","subject":"s","magic":0}` + "\t" + `{"mode":"READWRITE"}`,
		`{"keytype":"DELETE_SUBJECT","subject":"s","magic":0}` + "\t" + `{"subject":"s","version":1}`,
		`{"keytype":"SCHEMA","subject":"s","version":1,"magic":1}`,
		`{"keytype":"MODE","subject":"s","magic":0}`,
	}, slices.DeleteFunc(c.readRecords(), isMarker))
}

func TestRecordsOfOtherRegistries(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	c.createTopic(registry.Topic, "compact")
	lines, err := os.ReadFile("testdata/foreign.tsv")
	require.NoError(t, err)
	c.writeRecords(string(lines))
	c.returns("GET /subjects", nil, `["cards-value", "events-value", "orders-value", "users-value"]`)
	c.returns("GET /subjects?deletedOnly=true", nil, `["old-value"]`)
	c.returns("GET /config/orders-value", nil, `{"compatibilityLevel": "FULL"}`)
	require.EqualValues(t, 4, c.counter("cpnode_schema_registry_skipped_records_total"))

	user := record("User", "name")
	require.Equal(t, 21, c.schema("POST /subjects/users-value", user).ID, "Karapace sorts the members")
	require.Equal(t, 21, c.register("users-value", user))
	require.Equal(t, 21, c.register("people-value", user))
	require.Equal(t, 12, c.register("events-value", schema{Type: "PROTOBUF", Text: `syntax="proto3"; message Event { string kind=1; }`}))
	require.Contains(t, c.ok("GET /schemas/ids/13", nil), `"ruleSet":{"domainRules":[{"name":"encrypt"`)
	require.Contains(t, c.refuses("POST /subjects/cards-value/versions", record("Card"), 42205), "rules")
	require.Equal(t, 41, c.register("new-value", record("New")), "40 was deleted permanently")

	c.writeRecords(`{"keytype":"SCHEMA","subject":"j","version":1,"magic":1}` + "\t" +
		`{"subject":"j","version":1,"id":22,"schemaType":"JSON","schema":"{\"title\": \"t\", \"type\": \"string\"}"}`)
	require.Equal(t, 22, c.register("j", schema{Type: "JSON", Text: `{"type":"string","title":"t"}`}), "canonical JSON keeps its order")

	c.ok("DELETE /subjects/users-value", nil)
	c.ok("DELETE /subjects/users-value?permanent=true", nil)
	require.Contains(t, c.readRecords(), `{"subject":"users-value","version":1,"magic":1,"keytype":"SCHEMA"}`, "a tombstone for that key")
}

func TestEverySpellingOfAKeyGetsATombstone(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	c.createTopic(registry.Topic, "compact")
	const global, old = `{"keytype":"CONFIG","magic":0}`, `{"keytype":"SCHEMA","subject":"s","version":1,"magic":0}`
	c.writeRecords(global + "\t" + `{"compatibilityLevel":"NONE"}` + "\n" +
		old + "\t" + `{"subject":"s","version":1,"id":1,"schema":"\"int\"","deleted":true}`)
	c.ok("DELETE /config", nil)
	c.ok("DELETE /subjects/s?permanent=true", nil)
	require.Subset(t, c.readRecords(), []string{global, old})
}

func TestASkippedSchemaKeepsItsID(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	c.createTopic(registry.Topic, "compact")
	c.writeRecords(`{"keytype":"SCHEMA","subject":"s","version":1,"magic":1}` + "\t" +
		`{"subject":"s","version":1,"id":9,"schemaType":"THRIFT","schema":"struct S {}"}`)
	require.Equal(t, 10, c.register("t", record("T")))
}

func TestCompactionFreesNoID(t *testing.T) {
	t.Parallel()
	c := startCluster(t, func(c *server.Config) {
		c.Compact.Interval, c.Compact.MaxWait, c.Gather.MaxAge = 20*time.Millisecond, time.Millisecond, time.Millisecond
	})
	c.register("kept", record("Kept"))
	require.Equal(t, 2, c.register("gone", record("Gone")))
	c.ok("DELETE /subjects/gone", nil)
	c.ok("DELETE /subjects/gone?permanent=true", nil)
	eager := []kadm.AlterConfig{{Name: "min.cleanable.dirty.ratio", Value: new("0")}}
	_, err := kadm.NewClient(c.kafka()).AlterTopicConfigs(t.Context(), eager, registry.Topic)
	require.NoError(t, err)
	isGone := func() bool { return !strings.Contains(strings.Join(c.readRecords(), ""), `"id":2`) }
	require.Eventually(t, isGone, 30*time.Second, 50*time.Millisecond)
	fresh := c.addBroker()
	fresh.returns("GET /subjects?deleted=true", nil, `["kept"]`)
	require.Equal(t, 3, fresh.register("next", record("Next")))
}

func TestNoIDIsGivenAgainAfterItsRecordIsGone(t *testing.T) {
	t.Parallel()
	for name, lose := range map[string]func(*api.Embedded, store.TopicID) (any, error){
		"deleted": func(plane *api.Embedded, topic store.TopicID) (any, error) {
			return plane.DeleteTopics(t.Context(), &ops.DeleteTopicsRequest{TopicIDs: []store.TopicID{topic}})
		},
		"truncated": func(plane *api.Embedded, topic store.TopicID) (any, error) {
			return plane.DeleteRecords(t.Context(), &ops.DeleteRecordsRequest{Requests: []ops.DeleteRecords{{TopicID: topic, Offset: -1}}})
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startCluster(t)
			c.register("a", record("A"))
			c.register("b", record("B"))
			topic, err := c.node.Plane().DescribeTopic(t.Context(), &ops.DescribeTopicRequest{TopicName: registry.Topic})
			require.NoError(t, err)
			_, err = lose(c.node.Plane(), topic.TopicID)
			require.NoError(t, err)
			fresh := c.addBroker()
			require.Equal(t, 3, fresh.register("c", record("C")))
			require.Equal(t, 4, c.register("d", record("D")))
			for _, broker := range []client{c.client, fresh} {
				broker.returns("GET /subjects", nil, `["c", "d"]`)
				broker.refuses("GET /schemas/ids/1", nil, 40403)
			}
		})
	}
}

func TestMigratedIDsAreRecordedWithoutARegistration(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	c.createTopic(registry.Topic, "compact")
	c.writeRecords(storedVersion("s", 1, 70, ""))
	require.Eventually(t, func() bool {
		recorded, err := c.node.Plane().RecordSchemaID(t.Context(), &ops.RecordSchemaIDRequest{})
		return err == nil && recorded.HighestID == 70
	}, 30*time.Second, 20*time.Millisecond)
}

// A forced switch raises the highest id while the registry is running.
func TestARunningRegistryContinuesAfterARaisedID(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	require.Equal(t, 1, c.register("a", record("A")))
	_, err := c.node.Plane().RecordSchemaID(t.Context(), &ops.RecordSchemaIDRequest{ID: 1_000_001})
	require.NoError(t, err)
	require.Equal(t, 1_000_002, c.register("b", record("B")))
}

func TestTheRegistryOutlivesChangesToItsTopic(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	for i := range 3 {
		c.register(fmt.Sprint("s", i), record(fmt.Sprint("R", i)))
	}
	c.writeRecords(`{"keytype":"NOOP","subject":"__cpnode","magic":0}` + "\t{}")
	require.Equal(t, 4, c.register("t", record("T")), "without its marker")

	_, err := kadm.NewClient(c.kafka()).DeleteTopic(t.Context(), registry.Topic)
	require.NoError(t, err)
	c.returns("GET /subjects", nil, `[]`)
	c.createTopic(registry.Topic, "delete")
	require.Contains(t, c.refuses("POST /subjects/s/versions", record("R"), 42205), "cleanup.policy=compact")
}
