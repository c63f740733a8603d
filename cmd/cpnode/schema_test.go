package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/lists"
	"github.com/cpnode/cpnode/internal/net/loopback"
)

func avroOrder(moreFields string) string {
	return `{"type": "record", "name": "Order", "fields": [{"name": "item", "type": "string"}` + moreFields + "]}"
}

func (g *guardedNode) testSchemas(t *testing.T) {
	file := filepath.Join(t.TempDir(), "order.avsc")
	require.NoError(t, os.WriteFile(file, []byte("\ufeff"+avroOrder("")+"\r\n"), 0o600))
	required, optional := avroOrder(`, {"name": "n", "type": "int"}`), avroOrder(`, {"name": "n", "type": "int", "default": 1}`)
	const importer = `syntax = "proto3"; import "m.proto"; message A { M m = 1; }`
	runSteps(t, []step{
		{exitOK, "", "schema check t-s-value " + file + g.writer, "is compatible"},
		{exitOK, "", "schema register t-s-value " + file + g.writer, `^t-s-value version 1 has the id \d+ \(AVRO\)\n$`},
		{exitFailed, required, "schema check t-s-value -" + g.writer, "n: the writer does not have.*\n.*not compatible with t-s-value"},
		{exitFailed, required, "schema register t-s-value -" + g.writer, "n: the writer does not have this field"},
		{exitFailed, avroOrder(",\n{"), "schema register t-s-value -" + g.writer, "line 2"},
		{exitOK, optional, "schema register t-s-value - -o json" + g.writer, `"subject": "t-s-value",\s+"version": 2`},
		{exitOK, "", "schema list t-s-value" + g.reader, `^SUBJECT +VERSION +ID +TYPE\nt-s-value +1 .*AVRO\nt-s-value +2 .*AVRO\n$`},
		{exitOK, "", "schema list" + g.reader, `\nt-s-value +2 `},
		{exitOK, "", "schema list -o json" + g.deleter, `"schemas": \[\]`},
		{exitOK, "", "schema get t-s-value --version 1" + g.reader, `^{\n  "type": "record",\n  "name": "Order",`},
		{exitOK, "", "__complete schema get" + g.reader + " t-s-v", "^t-s-value\n"},
		{exitFailed, "", "schema get t-none-value" + g.reader, "schema list` lists the subjects"},
		{exitFailed, "", "schema list" + g.nobody, "log in with --user"},
		{exitFailed, optional, "schema register t-s-value -" + g.reader, "lacks the permission WRITE"},
		{exitUsage, "", "schema get" + g.reader, "either SUBJECT"},
		{exitUsage, `{"type": "string"}`, "schema register t-s-key -" + g.writer, "use --type"},
		{exitUsage, "", "schema list --registry ftp://x", "--registry"},

		{exitOK, `syntax = "proto3"; message M {}`, "schema register lib/m.proto -" + g.admin, "PROTOBUF"},
		{exitFailed, importer, "schema register t-r-value -" + g.admin, `import "m.proto" is unknown`},
		{exitOK, importer, "schema register t-r-value - --reference m.proto=lib/m.proto" + g.admin, "version 1"},
		{exitOK, "", "schema get t-r-value -o json" + g.reader, `"subject": "lib/m.proto",\s+"version": 1`},

		{exitFailed, "n\n", "schema delete t-s-value" + g.admin, "nothing was changed"},
		{exitUsage, "", "schema delete t-s-value --version 0 --yes" + g.admin, "--version: must be > 0"},
		{exitOK, "", "schema delete t-s-value --version 2 --yes" + g.admin, "^version 2 of subject t-s-value deleted"},
		{exitOK, "", "schema delete t-s-value --version 2 --permanent --yes" + g.admin, "deleted"},
		{exitOK, "", "schema delete t-s-value --permanent --yes -o json" + g.admin, `"versions": \[\s+1\s+\]`},
		{exitFailed, "", "schema delete t-s-value --permanent --yes" + g.admin, "not found"},
	})
}

func (g *guardedNode) testCompatibility(t *testing.T) {
	const level = "schema compatibility t-level-value"
	incompatible := avroOrder(`, {"name": "n", "type": "int"}`)
	runSteps(t, []step{
		{exitOK, avroOrder(""), "schema register t-level-value -" + g.writer, "version 1"},
		{exitOK, "", "schema compatibility" + g.admin, "^global level: BACKWARD\n$"},
		{exitOK, "", level + g.reader, `^t-level-value: BACKWARD \(the global level\)\n$`},
		{exitFailed, incompatible, "schema check t-level-value -" + g.writer, "not compatible"},
		{exitFailed, "", level + " --set NONE" + g.writer, "lacks the permission ALTER_CONFIGS"},
		{exitOK, "", level + " --set forward-transitive" + g.admin, "^t-level-value: FORWARD_TRANSITIVE, previously BACKWARD\n$"},
		{exitOK, incompatible, "schema check t-level-value -" + g.writer, "is compatible"},
		{exitOK, "", level + " --unset -o json" + g.admin, `"level": "BACKWARD",\s+"inherited": true,\s+"previous": "FORWARD_TRANSITIVE"`},
		{exitOK, "", level + " --unset" + g.admin, "the global level"},
		{exitOK, "", "schema compatibility t-typo-value --set FULL" + g.admin, "does not exist yet"},
		{exitOK, "", "schema compatibility --global --set BACKWARD" + g.admin, "^global level: BACKWARD\n$"},
		{exitUsage, "", "schema compatibility --set NONE" + g.admin, "or --global"},
		{exitUsage, "", level + " --set SOME" + g.admin, "is not one of BACKWARD"},
	})
}

func (g *guardedNode) testRecordsWithSchemas(t *testing.T) {
	g.topic(t, "t-avro", "")
	g.topic(t, "t-avro-copy", "")
	typing(t, exitOK, avroOrder(""), "schema register t-avro-value -"+g.writer)
	typing(t, exitOK, `"string"`, "schema register t-avro-key -"+g.writer)
	const produce, consume = "topic produce t-avro --schema t-avro-value", "topic consume t-avro -e"
	runSteps(t, []step{
		{exitOK, "ada:{\"item\": \"\\u001b[2J\"}\n\n", produce + " --key-schema t-avro-key:1 -K :" + g.writer, "^1 record written"},
		{exitFailed, "{\"item\": \"b\"}\n\n{\"item\": 1}\n", produce + g.writer,
			"^1 record written.*\n.*line 3: value: item: expected string"},
		{exitOK, "plain\n\x00\x00\x01\x00\x00a\n\x00\x00\x01\x00\x00b\n", "topic produce t-avro" + g.writer,
			"^warning: the value is written without a schema.*\n3 records"},
		{exitOK, "", consume + " -n 3 --print key,value,value-schema" + g.reader,
			`^"ada"\t{"item":"\\u001b\[2J"}\tt-avro-value:1\n\t{"item":"b"}\tt-avro-value:1\n\tplain\t\n$`},
		{exitOK, "", consume + " --offset 1 -n 1 --raw" + g.reader, `^\x00\x00\x00\x00.\x02b\n$|^\x00\x00\x00\x00\n`},
		{exitOK, "", consume + " --offset 3" + g.reader,
			`^warning: partition 0, offset 3: the value is printed undecoded.*schema 65536: .*\n` +
				`\x00\x00\x01\x00\x00a\n\x00\x00\x01\x00\x00b\n$`},
		{exitOK, "", consume + " --offset 1 -n 2 -o json" + g.reader, `"value_json":{"item":"b"},"value_schema":{"id":\d+,"type":"AVRO",` +
			`"subject":"t-avro-value","version":1}}\n.*"value":"plain","headers":\[\]}\n$`},
		{exitFailed, "", produce + ":9" + g.writer, "--schema: .*not found"},
		{exitFailed, "", produce + " --message M" + g.writer, "only Protobuf has messages"},
		{exitUsage, "", "topic produce t-avro --message M" + g.writer, "requires --schema"},
	})

	// Printed records can be copied as they are, or encoded anew.
	printed := typing(t, exitOK, "", consume+" -n 2 -o json"+g.reader)
	typing(t, exitOK, printed, "topic produce t-avro-copy --input-format json"+g.writer)
	typing(t, exitOK, printed, "topic produce t-avro-copy --input-format json --schema t-avro-value --key-schema t-avro-key"+g.writer)
	original := typing(t, exitOK, "", consume+" -n 2 --raw --print key,value"+g.reader)
	assert.Equal(t, original+original, typing(t, exitOK, "", "topic consume t-avro-copy -e --raw --print key,value"+g.reader))

	// A registry by URL gets the login of the file, and never the cluster's.
	url := strings.Fields(g.nobody)[1] + api.SchemaRegistryPath
	file := secretFile(t, "schema.registry.url="+url+"\nbasic.auth.user.info=reader:open sesame\n")
	runSteps(t, []step{
		{exitOK, "", "schema list --command-config " + file, "t-avro-value"},
		{exitFailed, "", "schema list --registry " + url + g.reader, "log in"},
	})
}

// askUI calls a route of the web UI, and returns the status.
func askUI(t *testing.T, url, user, route, body string, into any) int {
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url+"/ui/api/"+route, strings.NewReader(body))
	require.NoError(t, err)
	request.SetBasicAuth(user, "open sesame")
	response, err := http.DefaultClient.Do(request)
	require.NoError(t, err)
	defer response.Body.Close()
	require.NoError(t, json.NewDecoder(response.Body).Decode(into))
	return response.StatusCode
}

func valuesInUI(t *testing.T, url, user, topic string) []*console.Decoded {
	var page console.RecordsPage
	body := fmt.Sprintf(`{"topic": %q, "limit": 10, "field_bytes": 100}`, topic)
	require.Equal(t, http.StatusOK, askUI(t, url, user, "records", body, &page))
	return lists.Map(page.Records, func(r console.Record) *console.Decoded { return r.Value.Decoded })
}

func (g *guardedNode) testSchemasInTheUI(t *testing.T) {
	url := strings.Fields(g.nobody)[1]
	g.topic(t, "t-ui", "plain\n")
	typing(t, exitOK, `{"type": "object"}`, "schema register t-ui-value -"+g.admin)
	typing(t, exitOK, `{"type": "object", "title": "two"}`, "schema register t-ui-value -"+g.admin)
	typing(t, exitOK, `{"type": "object", "title": "secret"}`, "schema register hidden-value -"+g.admin)
	typing(t, exitOK, "{\"a\": 1}\n{\"a\": \""+strings.Repeat("x", 100)+`"}`, "topic produce t-ui --schema t-ui-value"+g.admin)
	typing(t, exitOK, "{}", "topic produce t-ui --schema hidden-value"+g.admin)

	symbols := `{"type": "enum", "name": "Status", "symbols": ["NEW", "SHIPPED"]}`
	g.topic(t, "t-filter", "shipped by hand\n")
	typing(t, exitOK, symbols, "schema register t-filter-value -"+g.admin)
	typing(t, exitOK, `"NEW"`+"\n"+`"SHIPPED"`, "topic produce t-filter --schema t-filter-value"+g.admin)
	var found console.RecordsPage
	askUI(t, url, "admin", "records", `{"topic": "t-filter", "filter": "Shipped", "limit": 10, "field_bytes": 100}`, &found)
	assert.Equal(t, []int64{0, 2}, lists.Map(found.Records, func(r console.Record) int64 { return r.Offset }))

	assert.Equal(t, "hidden-value", valuesInUI(t, url, "admin", "t-ui")[3].Subject)
	values := valuesInUI(t, url, "reader", "t-ui")
	require.Len(t, values, 4)
	assert.Nil(t, values[0])
	assert.Equal(t, `t-ui-value 2 {"a":1}`, fmt.Sprintf("%s %d %s", values[1].Subject, values[1].Version, values[1].JSON.Bytes))
	assert.Contains(t, values[2].Problem, "only its beginning")
	assert.NotEmpty(t, values[3].Problem, "what an admin has read is not shown to a user without the permission")

	for user, want := range map[string]int{"admin": 1, "reader": 0} {
		var list console.SchemaSubjects
		askUI(t, url, user, "subjects", `{"match": "HIDDEN"}`, &list)
		assert.Len(t, list.Subjects, want, user)
	}
	var subject console.SchemaSubject
	assert.Equal(t, http.StatusForbidden, askUI(t, url, "reader", "subject", `{"subject": "hidden-value"}`, &subject))
	require.Equal(t, http.StatusOK, askUI(t, url, "reader", "subject", `{"subject": "t-ui-value"}`, &subject))
	assert.Equal(t, []any{[]int{1, 2}, "BACKWARD", 2, `{"type":"object"}`},
		[]any{subject.Versions, subject.Compatibility, subject.Shown.Version, subject.Against.Text})
}

func TestSchemasOfAnotherRegistry(t *testing.T) {
	t.Parallel()
	start := func(flags ...string) string {
		addr, err := loopback.FreeAddr()
		require.NoError(t, err)
		return startDev(t, filepath.Join(t.TempDir(), "data"), append(flags, "--kafka.listen.addr", addr)...).URL()
	}
	registry := start() + api.SchemaRegistryPath
	node := start("--schema.registry.addr", "", "--ui.schema.registry.url", registry)
	at, other := " --endpoints "+node, " --registry "+registry
	withFile := "topic consume n -e" + at + " --command-config " + secretFile(t, "schema.registry.url="+registry)
	runSteps(t, []step{
		{exitFailed, "", "schema list" + at, "no schema registry: start the node with --schema.registry.addr.*init --schema-registry"},
		{exitOK, `"int"`, "schema register n-value -" + other, "version 1"},
		{exitOK, "7", "topic produce n --schema n-value" + at + other, "1 record written"},
		{exitOK, "", "topic consume n -e" + at + other, "^7\n$"},
		{exitOK, "", "topic consume n -e" + at, `^\x00\x00\x00\x00.\x0e\n$`},
		{exitOK, "", withFile, `^warning: .*only with --decode.*\n\x00\x00\x00\x00.\x0e\n$`},
		{exitOK, "", withFile + " --decode", "^7\n$"},
		{exitOK, "", withFile + " --print value,value-schema", "^7\tn-value:1\n$"},
		{exitOK, "", withFile + " -o json", `^{.*"value_json":7,`},
		{exitUsage, "", withFile + " --decode --raw", "use only one of them"},
	})
	assert.Equal(t, "7", string(valuesInUI(t, node, "", "n")[0].JSON.Bytes))
}

func TestCommandsExplainSchemaValidation(t *testing.T) {
	t.Parallel()
	d := runDev(t, "--kafka.listen.addr=127.0.0.1:0", "--schema.registry.addr=127.0.0.1:0")
	at := " " + d.endpoints()
	const values, keys = " --config confluent.value.schema.validation=true", " --config confluent.key.schema.validation=true"
	const byRecord = " --config confluent.value.subject.name.strategy=io.confluent.kafka.serializers.subject.RecordNameStrategy"
	const declared = "topics:\n  - {name: %s, partitions: 1, config: {confluent.value.schema.validation: true}}\n"
	runSteps(t, []step{
		{exitOK, "", "topic create a" + values + at, "^warning: .*the subject a-value does not exist"},
		{exitOK, "", "topic alter a" + keys + at, "^warning: .*the subject a-key does not exist.*\ntopic a"},
		{exitOK, "", "topic alter a --config retention.ms=-1" + at, "^topic a"},
		{exitOK, "", "topic create b" + values + byRecord + at, "^topic b"},
		{exitOK, "", "topic alter b --unset confluent.value.subject.name.strategy" + at, "the subject b-value does not exist"},
		{exitOK, fmt.Sprintf(declared, "c"), "apply -f - --dry-run" + at, "the subject c-value does not exist"},
		{exitOK, "", "topic create c" + at, "^topic c"},
		{exitOK, fmt.Sprintf(declared, "c"), "apply -f - --dry-run" + at, "the subject c-value does not exist"},
		{exitOK, avroOrder(""), "schema register d-value -" + at, "version 1"},
		{exitOK, "", "topic create d" + values + at, "^topic d"},
		{exitFailed, "x\n", "topic produce d" + at, `\(with confluent.value.schema.validation=true, each value must [^;]*\)`},
		{exitFailed, "n\n", "topic delete _schemas" + at, "topics with schema validation"},
	})
	require.Regexp(t, `rejected a record batch.* topic=d `, d.said())
}
