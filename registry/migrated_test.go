package registry_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/registry"
	"github.com/cpnode/cpnode/registry/serde"
)

// storedVersion is a line for writeRecords with the schema "int". more has further members, each with a final comma.
func storedVersion(subject string, version, id int, more string) string {
	return fmt.Sprintf(`{"keytype":"SCHEMA","subject":%[1]q,"version":%[2]d,"magic":1}`+"\t"+
		`{"subject":%[1]q,"version":%[2]d,"id":%[3]d,%[4]s"schema":"\"int\"","deleted":false}`+"\n", subject, version, id, more)
}

func storedConfig(subject, value string) string {
	return fmt.Sprintf(`{"keytype":"CONFIG","subject":%q,"magic":0}`+"\t%s\n", subject, value)
}

func startMigrated(t *testing.T, lines string) *cluster {
	c := startCluster(t)
	c.createTopic(registry.Topic, "compact")
	c.writeRecords(lines)
	return c
}

func TestARecordOfAContextIsNotReadWithAnotherSchema(t *testing.T) {
	t.Parallel()
	c := startMigrated(t, storedVersion("clicks-value", 1, 1, "")+
		storedVersion(":.billing:payments-value", 1, 1, "")+
		storedVersion(":.billing:clicks-value", 1, 1, "")+
		storedVersion(":.billing:payments-value", 2, 9, "")+
		storedConfig("refunds-value", `{"alias":":.billing:payments-value"}`))
	for _, query := range []string{"", "?subject=clicks-value", "?subject=unknown-value", "?subject=:.:payments-value"} {
		c.ok("GET /schemas/ids/1"+query, nil)
	}
	for _, path := range []string{"1?subject=payments-value", "1/versions?subject=payments-value", "1?subject=refunds-value"} {
		require.Contains(t, c.refuses("GET /schemas/ids/"+path, nil, 42205), "contexts")
	}
	require.Equal(t, 10, c.register("payments-value", record("Payment")), "no id of a context is given")
	c.ok("PUT /config/payments-value", `{"compatibility": "NONE"}`)
	require.Equal(t, 11, c.register("payments-value", schema{Text: `"int"`}), "not even if another subject has the schema")

	reader, err := serde.New(serde.Config{URLs: []string{c.url}})
	require.NoError(t, err)
	defer reader.Close()
	value := []byte{0, 0, 0, 0, 1, 14}
	_, err = reader.Decode(t.Context(), &kgo.Record{Topic: "clicks", Value: value}, serde.Value)
	require.NoError(t, err)
	_, err = reader.Decode(t.Context(), &kgo.Record{Topic: "payments", Value: value}, serde.Value)
	require.ErrorContains(t, err, "contexts")
}

func withMetadata(text, metadata string) string {
	return fmt.Sprintf(`{"schema": %q, "metadata": %s}`, text, metadata)
}

func TestMetadataIsPartOfASchema(t *testing.T) {
	t.Parallel()
	c := startMigrated(t, storedVersion("s", 1, 1, `"metadata":{"tags":{"a":["X","Y"]},"properties":{"team":"red"}},`))
	const register, red = "POST /subjects/s/versions", `{"properties": {"team": "red"}, "tags": {"a": ["Y", "X"]}, "sensitive": []}`
	const blue = `{"properties": {"team": "blue"}}`
	for _, route := range []string{"POST /subjects/s", register} {
		require.Equal(t, 1, c.schema(route, withMetadata(`"int"`, red)).ID, "as a client sends it back")
		require.Equal(t, 1, c.schema(route, schema{Text: `"int"`}).ID)
	}
	c.refuses("POST /subjects/s", withMetadata(`"int"`, blue), 40403)
	require.Equal(t, 2, c.schema(register, withMetadata(`"int"`, blue)).ID)
	require.Equal(t, 2, c.schema("POST /subjects/t/versions", withMetadata(`"int"`, blue)).ID)
	require.Equal(t, 3, c.register("u", schema{Text: `"int"`}))

	require.Contains(t, c.ok(register, schema{Text: `"long"`}), `"metadata":{"properties":{"team":"blue"}}`, "it is inherited")
	require.Equal(t, 1, c.schema("GET /subjects/s/metadata?key=team&value=red", nil).Version)
	require.Equal(t, 3, c.schema("GET /subjects/s/metadata?key=team&value=blue", nil).Version)
	c.refuses("GET /subjects/s/metadata?key=team&value=green", nil, 40403)

	require.NotContains(t, c.ok(register, withMetadata(`"double"`, `{}`)), "metadata", "empty metadata clears it")
	onlyMetadata := c.schema(register, `{"metadata": `+blue+`}`)
	require.Equal(t, 5, onlyMetadata.Version)
	require.Equal(t, `"double"`, onlyMetadata.Text)
	require.Equal(t, 4, c.schema("POST /subjects/s", schema{Text: `"double"`}).Version)
	c.refuses("POST /subjects/new/versions", `{"metadata": `+blue+`}`, 42201)
}

func TestMetadataMayNumberItsVersion(t *testing.T) {
	t.Parallel()
	c := startMigrated(t, storedVersion("s", 1, 1, `"metadata":{"properties":{"a":"b","confluent:version":"1"}},`))
	require.Equal(t, 1, c.schema("POST /subjects/s", withMetadata(`"int"`, `{"properties": {"a": "b"}}`)).ID)
	require.Contains(t, c.ok("POST /subjects/s/versions", schema{Text: `"long"`}), `"confluent:version":"2"`)
	c.refuses("POST /subjects/s/versions", withMetadata(`"long"`, `{"properties": {"confluent:version": "7"}}`), 42201)
}

func TestMigratedConfigurationsApply(t *testing.T) {
	t.Parallel()
	c := startMigrated(t, storedVersion("s", 1, 1, `"metadata":{"properties":{"major":"1"}},`)+
		storedConfig("s", `{"compatibilityGroup":"major","overrideMetadata":{"properties":{"owner":"shop"}}}`)+
		storedConfig("ruled", `{"defaultRuleSet":{"domainRules":[{"name":"encrypt"}]}}`)+
		storedVersion("checked", 1, 2, `"ruleSet":{"domainRules":[{"name":"positive","type":"CEL"}]},`))
	const register = "POST /subjects/s/versions"
	c.ok("PUT /config/s", `{"compatibility": "FULL"}`)
	c.refuses(register, schema{Text: `"string"`}, 409)
	next := withMetadata(`"string"`, `{"properties": {"major": "2"}}`)
	require.Contains(t, c.ok(register, next), `"properties":{"major":"2","owner":"shop"}`)
	require.Equal(t, 2, c.schema(register, next).Version, "it is not registered twice")

	require.Contains(t, c.refuses("POST /subjects/ruled/versions", record("R"), 42205), "rules")
	const sentBack = `{"domainRules": [{"name": "positive", "type": "CEL", "disabled": false}]}`
	c.ok("POST /subjects/checked", `{"schema": "\"int\"", "ruleSet": `+sentBack+`}`)
}

func TestALenientPolicyLetsPropertiesComeAndGo(t *testing.T) {
	t.Parallel()
	c := startMigrated(t, storedConfig(":.__GLOBAL:", `{"compatibilityLevel":"FULL","compatibilityPolicy":"LENIENT"}`))
	c.returns("GET /config", nil, `{"compatibilityLevel": "FULL", "compatibilityPolicy": "LENIENT"}`)
	object := func(properties string) schema {
		return schema{Type: "JSON", Text: `{"type": "object", "properties": {` + properties + `}}`}
	}
	const register = "POST /subjects/s/versions"
	c.ok(register, object(`"a": {"type": "string"}`))
	c.ok(register, object(`"a": {"type": "string"}, "b": {"type": "string"}`))
	c.refuses(register, object(`"a": {"type": "number"}`), 409)
	c.ok("PUT /config/s", `{"compatibilityPolicy": "STRICT"}`)
	c.refuses(register, object(`"b": {"type": "string"}`), 409)
}

func TestAnAliasStandsForItsSubject(t *testing.T) {
	t.Parallel()
	c := startMigrated(t, storedVersion("com.shop.Order", 1, 1, "")+storedConfig("orders-value", `{"alias":"com.shop.Order"}`))
	require.Equal(t, 1, c.schema("GET /subjects/orders-value/versions/latest", nil).ID)
	require.Equal(t, 2, c.schema("POST /subjects/orders-value/versions", schema{Text: `"long"`}).Version)
	c.returns("POST /compatibility/subjects/orders-value/versions", schema{Text: `"string"`}, `{"is_compatible": false}`)
	c.returns("GET /subjects", nil, `["com.shop.Order"]`)
	c.returns("GET /config/orders-value", nil, `{"alias": "com.shop.Order", "compatibilityLevel": "BACKWARD"}`)

	admin, shop := c.addUser("admin"), c.addUser("shop", access.All.Topic("orders"))
	shop.refuses("GET /subjects/orders-value/versions/latest", nil, 40301)
	shop.refuses("PUT /config/orders-key", `{"alias": "com.shop.Order"}`, 40301)
	admin.returns("PUT /config/orders-value", `{"alias": ""}`, `{"alias": ""}`)
	shop.refuses("GET /subjects/orders-value/versions/latest", nil, 40401)
}
