package registry_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/registry"
)

func price(attributes string) schema {
	return schema{Text: `{"type":"record","name":"Price","fields":[{"name":"amount","type":"double",` + attributes + `}]}`}
}

// storedAs returns the line of a version for writeRecords.
func storedAs(subject string, version, id int, s schema) string {
	text, _ := json.Marshal(s.Text) // a string always is JSON
	return fmt.Sprintf(`{"keytype":"SCHEMA","subject":%q,"version":%d,"magic":1}`+"\t"+
		`{"subject":%[1]q,"version":%[2]d,"id":%d,"schema":%s}`+"\n", subject, version, id, text)
}

func TestASchemaIsFoundAsJavaPrintsIt(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	require.Equal(t, 1, c.register("s", price(`"default":0.0001`)))
	require.Equal(t, 1, c.schema("POST /subjects/s", price(`"default":1.0E-4`)).ID)
	require.Equal(t, 1, c.register("s", price(`"default":1.0E-4`)))
	require.Equal(t, 1, c.register("other", price(`"default":1.0E-4`)))
	c.refuses("POST /subjects/s", price(`"default":0.001`), 40403)

	const start = `syntax = "proto3"; message M { `
	id := c.register("p", schema{Type: "PROTOBUF", Text: start + `oneof o { string a = 1; } int64 b = 2; }`})
	reprinted := schema{Type: "PROTOBUF", Text: start + `int64 b = 2; oneof o { string a = 1; } }`}
	require.Equal(t, id, c.schema("POST /subjects/p", reprinted).ID)
}

func TestInlinedReferencesFindTheirVersion(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	money := record("Money", "cents")
	c.register("money", money)
	id := c.register("orders", using("Order", "Money", "money"))
	inlined := schema{Text: strings.Replace(using("Order", "Money", "money").Text, `"Money"`, money.Text, 1)}
	require.Equal(t, id, c.schema("POST /subjects/orders", inlined).ID)
	require.Equal(t, id, c.register("orders", inlined))
	require.NotEqual(t, id, c.register("other", inlined), "its reader may not be allowed the reference")
}

func TestStoredVersionsThatMeanTheSameStayApart(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	c.createTopic(registry.Topic, "compact")
	first, second := price(`"default":0.50`), price(`"default":0.5`)
	c.writeRecords(storedAs("s", 1, 7, first) + storedAs("s", 2, 8, second))
	require.Equal(t, 7, c.register("s", first))
	require.Equal(t, 7, c.register("s", price(` "default": 0.50`)))
	require.Equal(t, 7, c.register("other", first))
	require.Equal(t, 8, c.register("s", second))
	require.Equal(t, 8, c.register("s", price(`"default":5e-1`)))
	c.returns("GET /subjects/s/versions", nil, `[1, 2]`)
}

func TestAnInvalidSchemaOfAnotherRegistryIsFoundAndImported(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	c.createTopic(registry.Topic, "compact")
	c.writeRecords(storedAs("s", 1, 7, price(`"default":null`)))
	respaced := price(` "default": null`)
	require.Equal(t, 7, c.schema("POST /subjects/s", respaced).ID)
	require.Equal(t, 7, c.register("s", respaced))
	c.refuses("POST /subjects/other/versions", respaced, 42201)
	require.Equal(t, 8, c.register("s", price(`"default":0`)))

	c.ok("PUT /mode/imported", `{"mode": "IMPORT"}`)
	require.Equal(t, 20, c.register("imported", price(`"default":false`).as(20, 1)))
}

func proto(rest string) schema {
	return schema{Type: "PROTOBUF", Text: `syntax = "proto3"; package shop; ` + rest}
}

func TestProtobufIsServedAsWrittenAndFoundInAnySpelling(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	short, full := proto(`message M { M next = 1; int32 n = 2; }`), proto(`message M { .shop.M next = 1; int32 n = 2; }`)
	id := c.register("s", short)
	require.Contains(t, c.schema("POST /subjects/s", full).Text, "\n  M next = 1;")
	require.Equal(t, id, c.register("other", full))
	c.refuses("POST /subjects/s", proto(`message M { int32 n = 2; M next = 1; }`), 40403)
	c.register("canonical", proto(`message N { int32 n = 1; }`))
	c.register("exponent", schema{Type: "PROTOBUF", Text: `syntax = "proto2"; message M { optional double d = 1 [default = 1e+30]; }`})

	marked := map[string]bool{}
	consumer := c.kafka(kgo.ConsumeTopics(registry.Topic))
	for len(marked) < 4 {
		fetches := consumer.PollFetches(t.Context())
		require.NoError(t, fetches.Err())
		for _, r := range fetches.Records() {
			var key struct{ Keytype, Subject string }
			if json.Unmarshal(r.Key, &key) == nil && key.Keytype == "SCHEMA" {
				marked[key.Subject] = slices.ContainsFunc(r.Headers, func(h kgo.RecordHeader) bool { return h.Key == "cpnode.canonical.1" })
			}
		}
	}
	want := map[string]bool{"s": false, "other": false, "canonical": true, "exponent": true}
	require.Equal(t, want, marked, "only canonical texts are marked")
}

func TestProtobufOfAnEarlierReleaseKeepsItsID(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	c.createTopic(registry.Topic, "compact")
	stored := proto(`import "google/protobuf/any.proto"; message M { .shop.M next = 1; }`)
	stored.Text = strings.NewReplacer("; ", ";\n", "{ ", "{\n  ", "}", "}\n").Replace(stored.Text)
	c.writeRecords(strings.Replace(storedAs("s", 1, 7, stored), `"id":7`, `"id":7,"schemaType":"PROTOBUF"`, 1))
	for _, kind := range []string{"", "weak"} {
		written := proto(`import ` + kind + ` "google/protobuf/any.proto"; message M { M next = 1; }`)
		require.Equal(t, 7, c.register("s", written))
		require.Equal(t, 7, c.register("other"+kind, written))
	}
	c.returns("GET /subjects/s/versions", nil, `[1]`)
}

func TestAWeakImportIsDisregarded(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	const weak = `import weak "google/protobuf/any.proto"; `
	for subject, imports := range map[string][2]string{"With": {weak, ""}, "Without": {"", weak}} {
		for _, query := range []string{"", "?normalize=true"} {
			name := fmt.Sprint(subject, len(query))
			message := "message " + name + " {}"
			id := c.schema("POST /subjects/"+name+"/versions"+query, proto(imports[0]+message)).ID
			require.Equal(t, id, c.schema("POST /subjects/"+name+query, proto(imports[1]+message)).ID)
			require.Equal(t, id, c.register("other"+name, proto(imports[1]+message)))
		}
	}
}
