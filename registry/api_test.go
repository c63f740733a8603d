package registry_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/registry/format"
)

func TestSchemasAreFoundBySubjectIDAndText(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	c.returns("GET /subjects", nil, `[]`)
	c.refuses("GET /schemas/ids/1", nil, 40403)
	first, second := record("Order", "id"), record("Order", "id", "note?")
	require.Equal(t, 1, c.register("orders-value", first))
	require.Equal(t, 1, c.register("orders-value", schema{Text: strings.ReplaceAll(first.Text, ",", ",\n  "), Type: "AVRO"}))
	require.Equal(t, 2, c.register("orders-value", second))
	require.Equal(t, 1, c.register("a%2Fb%20c", first), "a schema has one id in all subjects")

	c.returns("GET /subjects/", nil, `["a/b c", "orders-value"]`)
	c.returns("GET /contexts/./subjects?subjectPrefix=:*:ord", nil, `["orders-value"]`)
	c.returns("GET /subjects?offset=1&limit=5", nil, `["orders-value"]`)
	c.returns("GET /subjects/:.:orders-value/versions", nil, `[1, 2]`)
	c.returns("GET /schemas/ids/1/subjects", nil, `["a/b c", "orders-value"]`)
	c.returns("GET /schemas/ids/2/versions", nil, `[{"subject": "orders-value", "version": 2}]`)
	c.returns("GET /schemas/ids/2/schema", nil, second.Text)
	c.returns("GET /subjects/orders-value/versions/1/schema", nil, first.Text)
	latest := c.schema("GET /subjects/orders-value/versions/latest", nil)
	require.Equal(t, schema{Text: second.Text, ID: 2, Version: 2, GUID: latest.GUID}, latest)
	require.Equal(t, latest, c.schema("POST /subjects/orders-value", second))
	require.Equal(t, second.Text, c.schema("GET /schemas/guids/"+latest.GUID, nil).Text)
	c.returns("GET /schemas/guids/"+latest.GUID+"/ids", nil, `[{"context": ".", "id": 2}]`)
	require.Equal(t, 2, strings.Count(c.ok("GET /schemas?latestOnly=true", nil), `"guid"`))

	c.refuses("GET /subjects/other/versions", nil, 40401)
	c.refuses("POST /subjects/other", first, 40401)
	c.refuses("POST /subjects/orders-value", record("Order", "other"), 40403)
	c.refuses("GET /subjects/orders-value/versions/3", nil, 40402)
	c.refuses("GET /subjects/orders-value/versions/0", nil, 42202)
}

func TestNormalizationDisregardsOrder(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	one, other := schema{Type: "JSON", Text: `{"type":"string","title":"t"}`}, schema{Type: "JSON", Text: `{"title":"t","type":"string"}`}
	require.Equal(t, 1, c.register("s", one))
	c.refuses("POST /subjects/s", other, 40403)
	require.Equal(t, 1, c.schema("POST /subjects/s/versions?normalize=true", other).ID)
	c.returns("PUT /config", `{"normalize": true}`, `{"normalize": true}`)
	require.Equal(t, 1, c.register("s", other))
}

func TestProtobufIsServedSerializedOnRequest(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	id := c.register("s", schema{Type: "PROTOBUF", Text: `syntax = "proto3"; message M { string a = 1; }`})
	serialized := c.schema(fmt.Sprintf("GET /schemas/ids/%d?format=serialized", id), nil)
	require.NotContains(t, serialized.Text, "message")
	require.Equal(t, id, c.schema("POST /subjects/s", serialized).ID)
}

func TestLevelsDecideWhichVersionsCount(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	c.returns("GET /config", nil, `{"compatibilityLevel": "BACKWARD"}`)
	c.refuses("GET /config/s", nil, 40408)
	c.returns("POST /compatibility/subjects/s/versions/latest", record("R", "a"), `{"is_compatible": true}`)
	c.register("s", record("R", "a", "b"))
	c.register("s", record("R", "a", "b?", "c?"))
	needsC, lacksB, lacksA := record("R", "a", "b", "c"), record("R", "a"), record("R", "b")
	for level, want := range map[string][3]bool{
		"NONE": {true, true, true}, "BACKWARD": {true, true, true}, "BACKWARD_TRANSITIVE": {false, true, true},
		"FORWARD": {true, true, false}, "FORWARD_TRANSITIVE": {true, false, false},
		"FULL": {true, true, false}, "FULL_TRANSITIVE": {false, false, false},
	} {
		c.ok("PUT /config/s", map[string]string{"compatibility": strings.ToLower(level)})
		for i, s := range []schema{needsC, lacksB, lacksA} {
			require.JSONEq(t, fmt.Sprintf(`{"is_compatible": %t}`, want[i]), c.ok("POST /compatibility/subjects/s/versions", s), level, i)
		}
	}
	c.ok("PUT /config", `{"compatibility": "BACKWARD_TRANSITIVE"}`)
	c.ok("DELETE /config/s", nil)
	c.refuses("DELETE /config/s", nil, 40401)
	c.returns("GET /config/s?defaultToGlobal=true", nil, `{"compatibilityLevel": "BACKWARD_TRANSITIVE"}`)
	require.Regexp(t, `version 1: .*\bc\b`, c.refuses("POST /subjects/s/versions", needsC, 409))
	c.returns("POST /compatibility/subjects/s/versions/2?verbose=true", needsC, `{"is_compatible": true, "messages": []}`)
	require.Contains(t, c.ok("POST /compatibility/subjects/s/versions/1?verbose=true", needsC), "cannot read data of version 1")
	c.refuses("POST /compatibility/subjects/s/versions/9", needsC, 40402)
	c.refuses("PUT /config", `{"compatibility": "SIDEWAYS"}`, 42203)
}

func TestDeletionIsSoftBeforeItIsPermanent(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	first, second := record("R", "a"), record("R", "a", "b?")
	c.register("s", first)
	c.register("s", second)
	c.ok("PUT /config/s", `{"compatibility": "FULL"}`)
	c.refuses("DELETE /subjects/s/versions/2?permanent=true", nil, 40407)
	c.returns("DELETE /subjects/s/versions/latest", nil, `2`)
	c.refuses("DELETE /subjects/s/versions/2", nil, 40406)
	c.refuses("POST /subjects/s", second, 40403)
	require.Equal(t, 2, c.schema("POST /subjects/s?deleted=true", second).Version)
	c.returns("GET /subjects/s/versions?deletedOnly=true", nil, `[2]`)
	c.ok("GET /schemas/ids/2", nil)

	require.Equal(t, 2, c.register("s", second), "it comes back with its id")
	c.returns("GET /subjects/s/versions?deleted=true", nil, `[1, 3]`)
	c.refuses("DELETE /subjects/s?permanent=true", nil, 40405)
	c.returns("DELETE /subjects/s", nil, `[1, 3]`)
	c.refuses("DELETE /subjects/s", nil, 40404)
	c.returns("GET /subjects", nil, `[]`)
	c.returns("GET /subjects?deleted=true", nil, `["s"]`)
	c.returns("DELETE /subjects/s?permanent=true", nil, `[1, 3]`)
	c.refuses("GET /schemas/ids/1", nil, 40403)
	c.refuses("GET /config/s", nil, 40408)
	require.Equal(t, 3, c.register("s", first))
}

func TestReferencedVersionsStay(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	order := using("Order", "Item", "item")
	require.Contains(t, c.refuses("POST /subjects/order/versions", order, 42201), "version 1 of subject 'item'")
	c.register("item", record("Item", "sku"))
	order.References[0].Version = -1
	require.Equal(t, 2, c.register("order", order))
	require.Equal(t, []reference{{"Item", "item", 1}}, c.schema("GET /schemas/ids/2", nil).References)
	c.returns("GET /subjects/item/versions/1/referencedby", nil, `[2]`)
	c.refuses("DELETE /subjects/item", nil, 42206)
	c.ok("DELETE /subjects/order", nil)
	c.ok("DELETE /subjects/item/versions/1", nil)
	c.refuses("POST /subjects/other/versions", using("Other", "Item", "item"), 42201)
	c.refuses("DELETE /subjects/item/versions/1?permanent=true", nil, 42206)
}

func TestModes(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	c.returns("GET /mode", nil, `{"mode": "READWRITE"}`)
	c.refuses("GET /mode/s", nil, 40409)
	c.register("s", record("R", "a"))
	c.refuses("POST /subjects/s/versions", record("R", "a", "b?").as(7, 0), 42205)
	c.ok("PUT /mode/s", `{"mode": "READONLY"}`)
	require.Equal(t, 1, c.register("s", record("R", "a")), "producers go on")
	c.refuses("POST /subjects/s/versions", record("R", "a", "b?"), 42205)
	c.refuses("DELETE /subjects/s", nil, 42205)
	c.refuses("PUT /config/s", `{"compatibility": "NONE"}`, 42205)
	c.returns("DELETE /mode/s", nil, `{"mode": "READONLY"}`)

	c.refuses("PUT /mode", `{"mode": "IMPORT"}`, 42205)
	c.ok("PUT /mode?force=true", `{"mode": "IMPORT"}`)
	c.refuses("POST /subjects/s/versions", record("Other"), 42205)
	c.refuses("POST /subjects/s/versions", record("Other").as(1, 5), 42205)
	c.refuses("POST /subjects/s/versions", record("Other").as(70, 1), 42205)
	for range 2 {
		require.Equal(t, 70, c.register("s", record("Other").as(70, 5)))
	}
	c.returns("GET /subjects/s/versions", nil, `[1, 5]`)
	c.ok("PUT /mode/t", `{"mode": "READWRITE"}`)
	require.Equal(t, 71, c.register("t", record("T")))
	c.ok("PUT /mode", `{"mode": "READONLY_OVERRIDE"}`)
	c.refuses("DELETE /subjects/t", nil, 42205)
	c.refuses("PUT /mode", `{"mode": "OFF"}`, 42204)
}

func TestBadRequestsAreRefusedByName(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	const register = "POST /subjects/s/versions"
	for _, bad := range []struct {
		route string
		body  any
		code  int
		says  string
	}{
		{register, schema{Text: "{\n\"type\": \"record\",\n\"name\" \"R\"}"}, 42201, "line 3"},
		{register, schema{Type: "PROTOBUF", Text: "syntax = \"proto3\";\nmessage {"}, 42201, "line 2"},
		{register, schema{Type: "XML", Text: "<a/>"}, 42201, "AVRO, PROTOBUF or JSON"},
		{register, `{}`, 42201, "schema: is missing"},
		{register, `{"schema": {"type": "string"}}`, 400, "schema: must be a string"},
		{register, `schema=x`, 400, "JSON"},
		{register, schema{Text: strings.Repeat("x", format.MaxBytes+1)}, 42209, "limit"},
		{register, schema{Text: `"int"`, References: make([]reference, format.MaxReferences+1)}, 42201, "limit"},
		{register, `{"schema": "\"int\"", "ruleSet": {"domainRules": [{"name": "r"}]}}`, 42205, "rules"},
		{register, `{"schema": "\"int\"", "metadata": {"properties": {"a": 1}}}`, 400, "metadata: must have"},
		{"POST /subjects/:.other:s/versions", record("R"), 42205, "contexts"},
		{"GET /contexts/.other/subjects", nil, 42205, "contexts"},
		{"GET /exporters", nil, 42205, "exporters"},
		{"PUT /config", `{"alias": "t"}`, 400, "alias"},
		{"PUT /config/s", `{"alias": ":.other:t"}`, 42205, "contexts"},
		{"POST /subjects/a%00b/versions", record("R"), 42208, "control characters"},
		{"GET /subjects?limit=many", nil, 400, "limit"},
		{"GET /schemas/ids/99999999999", nil, 40403, "not found"},
		{"PUT /subjects", nil, 405, "Not Allowed"},
		{"GET /nothing", nil, 404, "Not Found"},
	} {
		require.Contains(t, c.refuses(bad.route, bad.body, bad.code), bad.says)
	}
	c.ok(register, `{"schema": "\"int\"", "references": null, "metadata": {"tags": {}}, "ruleSet": null, "id": -1, "version": 0}`)
	c.ok("POST /subjects/large/versions", schema{Type: "JSON", Text: `{"title":"` + strings.Repeat(`\"`, format.MaxBytes/2-10) + `"}`})
}

func TestUnsupportedOptionsAreNotIgnored(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	c.refuses("POST /subjects/s/versions", `{"schema": "\"int\"", "schemaTagsToAdd": [{"tags": ["PII"]}]}`, 42205)
	c.refuses("PUT /config", `{"compatibility": "FULL", "compatibilityPolicy": "LOOSE"}`, 42205)
	c.ok("PUT /config", `{"compatibility": "FULL", "compatibilityPolicy": "STRICT"}`)
}

func TestABaseURLMayEndInASlash(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	c.url = "http://" + c.node.Addresses().HTTP.Listen + "/schema-registry/"
	require.Equal(t, 1, c.register("s", record("R")))
}

func TestSlowSendersHoldUpNobody(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	for range 20 {
		conn, err := net.Dial("tcp", c.node.SchemaRegistryAddresses().HTTP.Listen)
		require.NoError(t, err)
		t.Cleanup(func() { _ = conn.Close() })
		_, err = io.WriteString(conn,
			"POST /subjects/s HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\nExpect: 100-continue\r\n\r\n")
		require.NoError(t, err)
		line, err := bufio.NewReader(conn).ReadString('\n')
		require.NoError(t, err)
		require.Contains(t, line, "100 Continue")
	}
	c.register("s", schema{Text: `"int"` + strings.Repeat(" ", 100_000)})
}
