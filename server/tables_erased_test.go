package server_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

// recreate drops the table, and enables it again after setting the configs in words of the form KEY=VALUE.
func (n *tableNode) recreate(words string) {
	n.drop()
	for word := range strings.FieldsSeq(words + " table.enable=true") {
		name, value, _ := strings.Cut(word, "=")
		n.configure(name, value)
	}
}

// produceKeyed produces records of the form KEY VALUE.
func (n *tableNode) produceKeyed(records ...string) {
	client := kafkaClient(n.Bed, n.Server)
	for _, record := range records {
		key, value, _ := strings.Cut(record, " ")
		n.produce(client, &kgo.Record{Key: []byte(key), Value: []byte(value)})
	}
}

func (n *tableNode) keys() (keys []string) {
	for _, row := range n.rows() {
		keys = append(keys, row["_kafka"].(map[string]any)["key"].(string))
	}
	return keys
}

func TestAnErasedPersonDoesNotReturnInANewTable(t *testing.T) {
	const (
		ada    = `ada {"buyer": {"email": "ada@example.com"}}`
		bob    = `bob {"buyer": {"email": "bob@example.com"}, "note": "ada@example.com"}`
		json   = "table.format=json "
		upsert = json + "table.mode=upsert "
	)
	event := func(key, before, after string) string {
		return key + ` {"op": "u", "source": {"connector": "postgresql"}, "before": ` + before + `, "after": ` + after + `}`
	}
	events := []string{
		event("ada", "null", `{"email": "ada@example.com"}`), event("bob", "null", `{"email": "bob@example.com"}`),
		event("ada", `{"email": "ada@example.com"}`, "null"), event("ada", "null", `{"email": "ada@example.com"}`),
	}
	for name, c := range map[string]struct {
		first, second string
		records       []string
		value         string
		columns       []string
	}{
		"by key":          {json, "", []string{ada, bob}, "ada", nil},
		"by a key's JSON": {json, "", []string{`{"id":7} {}`, bob}, "7", nil},
		"in all forms": {json, "", []string{
			ada, bob, `flat {"buyer.email": "ada@example.com"}`, `list {"buyer": {"Email": ["ada@example.com"]}}`,
			`text {"buyer": "{\"email\": \"ada@example.com\"}"}`,
		}, "ada@example.com", []string{"buyer.email"}},
		"in another format": {json, "table.format=bytes", []string{ada, bob}, "ada@example.com", []string{"buyer.email"}},
		"of a declared type": {json + "table.column.types=born:timestamptz(s)", "table.column.types=x:long",
			[]string{`ada {"born": 86400}`, bob}, "1970-01-02T00:00:00Z", []string{"born"}},
		"with an earlier version": {upsert, "", []string{`ada {"buyer": {"email": "ada@old.example.com"}}`, ada, bob},
			"ada@example.com", []string{"buyer.email"}},
		"of Debezium": {upsert, "", events, "ada@example.com", []string{"email"}},
		"in an earlier version, appended": {upsert, "table.mode=append",
			[]string{`ada {"buyer": {"email": "ada@old.example.com"}}`, ada, bob}, "ada@example.com", []string{"buyer.email"}},
		"inherited": {upsert, "", append(events, event("ada", "null", `{"email": "__debezium_unavailable_value", "name": "Ada"}`)),
			"ada@example.com", []string{"email"}},
		"of Debezium, appended": {upsert, "table.mode=append", events, "ada@example.com", []string{"email"}},
	} {
		t.Run(name, func(t *testing.T) {
			testbed.Run(t, func(t *testbed.Bed) {
				n := startTableNode(t, nil)
				n.recreate(c.first)
				n.produceKeyed(c.records...)
				table := n.erase(n.commit(), c.value, c.columns...)
				n.deleteTopic()
				n.undeleteTopic(table.TopicID)
				n.recreate(c.second)
				require.Equal(t, []string{"bob"}, n.keys())

				n.produceKeyed(c.records[0])
				n.recreate("")
				require.Len(t, n.keys(), 2, "a later record is not erased")
			})
		})
	}
}

func TestAnErasureCoversTheRecordsThatAPausedTableHasNotRead(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startTableNode(t, nil)
		table := n.commit()
		n.configure("table.enable", "false")
		n.produceKeyed("ada 1", "bob 2")
		n.erase(table, "ada")
		n.configure("table.enable", "true")
		n.await(func(t *ops.DescribeTableResponse) bool { return t.State == ops.TableActive })
		require.Equal(t, []string{"bob"}, n.keys())
	})
}

func TestAnErasureFollowsARenamedFieldIntoANewTable(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startRegistryNode(t)
		message := func(field string) []byte {
			return n.register("orders-value", "PROTOBUF", `syntax = "proto3"; message Buyer { string `+field+` = 1; }`)
		}
		first, second := message("email"), message("mail")
		for key, prefix := range [][]byte{first, second, second} {
			email := []string{"ada", "ada", "bob"}[key]
			n.produce(kafkaClient(t, n.Server), &kgo.Record{Key: []byte(email), Value: append(prefix, "\x00\x0a\x03"+email...)})
			n.rows()
		}
		require.EqualValues(t, 2, n.erase(n.commit(), "ada", "email").Totals.Erased)
		n.recreate("")
		require.Equal(t, []string{"bob"}, n.keys())
	})
}
