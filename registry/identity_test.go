package registry_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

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
