package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/net/loopback"
)

// startWithRegistry returns the flag that names a node with a broker and a schema registry.
func startWithRegistry(t *testing.T) string {
	kafka, err := loopback.FreeAddr()
	require.NoError(t, err)
	return " --endpoints " + startDev(t, filepath.Join(t.TempDir(), "data"), "--kafka.listen.addr", kafka).URL()
}

func TestCopyKeepsTheMeaningOfSchemas(t *testing.T) {
	t.Parallel()
	source, target := startWithRegistry(t), startWithRegistry(t)
	typing(t, exitOK, avroOrder(""), "schema register orders-value -"+source)
	typing(t, exitOK, `{"item": "socks"}`, "topic produce orders --schema orders-value"+source)
	printed := typing(t, exitOK, "", "topic consume orders -e -o json"+source)
	raw := typing(t, exitOK, "", "topic consume orders -e -o json --raw"+source)
	const produce = "topic produce copy --input-format json"
	runSteps(t, []step{
		{exitOK, printed, "topic produce orders --input-format json" + source, "^1 record written"},
		{exitOK, "{}\n{}", "topic produce orders" + source, "^warning: the value is .* use --schema orders-value\n2 records"},
		{exitOK, "\n", "topic produce orders -k a --tombstone" + source, "^1 record written"},
		{exitOK, avroOrder(""), "schema register keyed-key -" + source, "id 1 "},
		{exitOK, "v", "topic produce keyed -k a" + source, "^warning: the key is .* use --key-schema keyed-key\n1 record"},

		{exitOK, printed, produce + source, "^1 record written"},
		{exitOK, printed, produce + target, "^warning: the value keeps the schema id of its source.*\n1 record written"},
		{exitOK, strings.ReplaceAll(avroOrder(""), "item", "user"), "schema register other-value -" + target, "id 1 "},
		{exitFailed, printed, produce + target, "^0 records written.*\n.*line 1: value: its schema id means other-value:1 here"},
		{exitOK, raw, produce + target, "^1 record written"},
		{exitOK, avroOrder(""), "schema register copy-value -" + target, "id 2 "},
		{exitOK, printed, produce + " --schema copy-value" + target, "^1 record written"},
		{exitOK, "", "topic consume copy -e --offset -1" + target, `^{"item":"socks"}\n$`},

		{exitFailed, "", "topic alter _schemas --config cleanup.policy=delete --yes" + source, "holds the schemas of the registry"},
		{exitFailed, "", "topic alter _schemas --unset cleanup.policy --yes" + source, "holds the schemas of the registry"},
		{exitFailed, "topics: [{name: _schemas, config: {cleanup.policy: delete}}]", "apply -f -" + source, "must stay compact"},
		{exitFailed, "n\n", "topic delete _schemas" + source, "^warning: .* holds the schemas"},
		{exitFailed, "n\n", "topic delete-records _schemas --before 0=-1" + source, "^warning: .* holds the schemas"},
	})
}

func TestCopyLosesNoRecordsInSilence(t *testing.T) {
	t.Parallel()
	at := startWithRegistry(t)
	line := func(partition int, age time.Duration) string {
		const format = `{"key": "k", "value": "v", "partition": %d, "partition_count": 4, "timestamp": %d}` + "\n"
		return fmt.Sprintf(format, partition, time.Now().Add(-age).UnixMilli())
	}
	produce := func(topic string) string { return "topic produce " + topic + " --input-format json" + at }
	newer, older, expired := line(3, time.Minute), line(1, time.Hour), line(0, 48*time.Hour)
	const early = `{"key": "k", "value": "v", "timestamp": 1769846400}`
	runSteps(t, []step{
		{exitOK, "", "topic create table -p 8 --config cleanup.policy=compact,retention.ms=1d" + at, ""},
		{exitOK, "", "topic create events -p 8 --config retention.ms=1d" + at, ""},
		{exitOK, newer + older + older, produce("table"), "^warning: .* which compaction will delete.*\n3 records"},
		{exitOK, older + newer + line(3, time.Hour), produce("table"), "^3 records"},
		{exitOK, newer + older, produce("table") + " --keep-partitions", "^2 records"},
		{exitOK, newer + older + older, produce("events"), "^warning: .* the last value of such keys is an old one.*\n3 records"},
		{exitOK, expired + expired, produce("events"), "^warning: .* retention.ms=86400000, so retention deletes .*\n2 records"},
		{exitOK, expired, produce("table"), "^1 record"},
		{exitOK, early, produce("table"), "^warning: .* year 1970.*\n1 record"},
		{exitFailed, early, produce("events"), "retention may delete the record immediately"},
	})
	testTopicChores(t, at)

	from, to, err := os.Pipe()
	require.NoError(t, err)
	defer from.Close()
	_, err = to.WriteString(`{"value": "no key"}`)
	require.NoError(t, err)
	require.NoError(t, to.Close())
	var out bytes.Buffer
	require.Equal(t, exitFailed, run(t.Context(), strings.Fields(produce("table")), from, &out, &out))
	require.Contains(t, out.String(), "that group has also committed the records that were not written")
}
