package main

import (
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	nodes "github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/releases"
)

// The procedure of a release must work on the day of the release.
func TestReleasedDataCanBeAdded(t *testing.T) {
	if testing.Short() {
		t.Skip("only a release needs it")
	}
	t.Parallel()
	file := filepath.Join(t.TempDir(), releasedDataFile)
	addReleasedData(t, file)
	testReleasedData(t, file)
}

// addReleasedData runs a node of this checkout, and packs what it stored and what it reports about that. It never
// replaces a file.
func addReleasedData(t *testing.T, file string) {
	if _, err := os.Stat(file); err == nil {
		t.Logf("%s exists and is kept", file)
		return
	}
	dir := t.TempDir()
	data := releasedData{Node: "n1", Archive: true}
	bucket := filepath.Join(dir, "objects")
	require.NoError(t, os.Mkdir(bucket, 0o700))
	// The state names a table by its absolute path. That must not begin with dir, which the recorded outputs call $DIR.
	link := filepath.Join(t.TempDir(), "objects")
	require.NoError(t, os.Symlink(bucket, link))
	n := newReleasedNode(t, dir, data.Node, link)
	n.Flags = []string{
		"--peers", nodes.Peers(n), "--inline.gather.max.age.ms=86400000", "--produce.commit.interval.ms=5",
		"--schema.registry.addr=127.0.0.1:0", "--scrub.period.ms=30d", fmt.Sprint("--transaction.max.timeout.ms=", math.MaxInt32),
		"--log.cleaner.min.cleanable.ratio=0.9", // a default for new topics, which the state stores
	}
	require.NoError(t, n.Start())
	require.NoError(t, n.AwaitReady(t.Context()))
	typing(t, exitOK, releasedPassword+"\n", "user add "+releasedUser+" --admin --endpoints "+n.URL())
	login := " --endpoints " + n.URL() + " --user " + releasedUser + " --password-file " + secretFile(t, releasedPassword)
	do := func(input, line string) { typing(t, exitOK, input, line+login) }
	storeSamples(t, n, do)
	data.Partitions = readReleasedPartitions(t, n.KafkaAddr)
	do("", "backup "+filepath.Join(dir, "backup.cpnode"))
	do("", "worker run archiver")
	require.NoError(t, n.Stop())

	data.Commands = recordCommands(t, dir)
	text, err := json.Marshal(data)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(dir, releasedExpectedFile), text, 0o600))
	releases.Pack(t, dir, file)
}

// recordCommands returns the commands that read the stopped node's files, with their outputs.
func recordCommands(t *testing.T, dir string) (commands []releasedCommand) {
	record := func(line string) (head map[string]any) {
		output := jsonValues(t, runOnReleasedData(t, dir, line))
		head = output[0].(map[string]any)
		delete(head, "release") // a dump names the version that wrote it
		commands = append(commands, releasedCommand{line, output})
		return head
	}
	record("check $DIR/n1 -o json")
	state := record("dump $DIR/n1 --state --with-secrets")
	record("dump $DIR/n1 --log --with-secrets")
	record("check $DIR/backup.cpnode -o json")
	record("archive verify --object.store.type directory --object.store.directory $DIR/objects -o json")
	return append(commands,
		releasedCommand{Line: "dump $DIR/n1 --log --with-secrets --file $DIR/log.jsonl"},
		releasedCommand{Line: fmt.Sprintf("replay $DIR/log.jsonl --to %s --digest %s", state["applied_index"], state["digest"])})
}

// storeSamples makes a node store rows and objects of many kinds. A release that stores a new kind adds a step here.
func storeSamples(t *testing.T, n *nodes.Node, do func(input, line string)) {
	do("", "access on --yes")
	do("till\n", "user add shop")
	do("", "acl add shop --allow write --topic orders")
	do("", "quota set shop --produce 1MiB --mutations 2.5")
	do("", "token create shop --for 3650d")
	do("topics: [{name: pruned}]", "apply -f - --yes")
	do(noTopics, "apply -f - --prune topics --yes")
	do("", "schema register orders-value --type avro "+secretFile(t, `"string"`))

	do("", "topic create orders --partitions 2 --config retention.ms=-1")
	do("", "topic create profiles --config cleanup.policy=compact")
	do("", "topic create trashed")
	do("", "topic delete trashed --yes")
	for _, codec := range []string{"none", "gzip", "snappy", "lz4", "zstd"} {
		do(strings.Repeat("a record compressed with "+codec+"\n", 10), "topic produce orders -p 0 -H source=sample -z "+codec)
	}
	do(strings.Repeat("too large to be inline ", 5000)+"\n", "topic produce orders -p 1")
	do("", "worker run gatherer") // the records below stay inline
	do("a:1\nb:2\na:3\nb:\n", "topic produce profiles --key-separator : --tombstone")
	do("", "group reset billing --topic orders --to end --yes")
	do("", "group reset workers --share --topic orders --to start --yes")
	do("", "topic create validated --config confluent.value.schema.validation=true")
	storeReplicaLists(t, n)
	storeTable(t, n, do, "customers", "")
	storeTable(t, n, do, "typed", " --config table.format.version=3 --config table.key.format=raw --config table.column.types=visits:int")
	storeStreamsGroup(t, n)
	storeDeadLetterConfig(t, n, do)
	do("", "worker run scrubber")

	producer := releasedClient(t, n.KafkaAddr, kgo.TransactionalID("payments"), kgo.TransactionTimeout(math.MaxInt32*time.Millisecond))
	begin := func(value string) {
		require.NoError(t, producer.BeginTransaction())
		require.NoError(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte(value)}).FirstErr())
	}
	begin("committed")
	require.NoError(t, producer.EndTransaction(t.Context(), kgo.TryCommit))
	begin("aborted")
	require.NoError(t, producer.EndTransaction(t.Context(), kgo.TryAbort))
	begin("open")
}

// storeReplicaLists creates a topic as a tool does that places replicas.
func storeReplicaLists(t *testing.T, n *nodes.Node) {
	client := releasedClient(t, n.KafkaAddr)
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), client)
	require.NoError(t, err)
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = []kmsg.CreateTopicsRequestTopic{{
		Topic: "placed", NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{metadata.Brokers[0].NodeID}}},
	}}
	response, err := request.RequestWith(t.Context(), client)
	require.NoError(t, err)
	require.NoError(t, kerr.ErrorForCode(response.Topics[0].ErrorCode))
}

// storeTable leaves an upsert table with replaced rows, an erased row, and a value of the wrong type.
// flags are added to the creation of its topic.
func storeTable(t *testing.T, n *nodes.Node, do func(input, line string), name, flags string) {
	do("", "topic create "+name+" --config table.enable=true --config table.mode=upsert --config table.format=json "+
		"--config table.max.lag.ms=1000"+flags)
	produce := func(records string, rows int) {
		do(records, "topic produce "+name+" -K =")
		require.Eventually(t, func() bool {
			described := cpnode(t, "table", "describe", name, "--data-dir", n.Dir, "-o", "json")
			return strings.Contains(described.stdout, fmt.Sprintf(`"rows": %d,`, rows))
		}, time.Minute, 50*time.Millisecond)
	}
	produce(`a={"visits": 1}`+"\n"+`b={"visits": 1}`+"\n", 2)
	produce(`a={"visits": 2}`+"\n"+`c={"visits": 1}`+"\n", 3)
	do("", "table erase "+name+" --key b --yes")
	produce(`c={"visits": 2}`+"\n"+`d={"visits": "many"}`+"\n", 3)
}

// storeStreamsGroup leaves a streams group with one member and its topology.
func storeStreamsGroup(t *testing.T, n *nodes.Node) {
	coordinator := releasedClient(t, n.KafkaAddr, kgo.MaxVersions(nil)).SeedBrokers()[0]
	request := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	request.Group = "counting"
	request.MemberID = "thread-1"
	request.ProcessID = new("instance-1")
	request.RebalanceTimeoutMillis = 60_000
	request.ActiveTasks = []kmsg.TaskIDs{}
	request.StandbyTasks = []kmsg.TaskIDs{}
	request.WarmupTasks = []kmsg.TaskIDs{}
	request.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{
		Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{SubtopologyID: "0", SourceTopics: []string{"orders"}}},
	}
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		response, err := request.RequestWith(t.Context(), coordinator)
		require.NoError(c, err)
		require.NoError(c, kerr.ErrorForCode(response.ErrorCode))
	}, time.Minute, 50*time.Millisecond)
}

// storeDeadLetterConfig gives the share group a dead-letter topic.
func storeDeadLetterConfig(t *testing.T, n *nodes.Node, do func(input, line string)) {
	do("", "topic create dlq.orders --config errors.deadletterqueue.group.enable=true")
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	request.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "workers",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "errors.deadletterqueue.topic.name", Value: new("dlq.orders")}},
	}}
	response, err := request.RequestWith(t.Context(), releasedClient(t, n.KafkaAddr))
	require.NoError(t, err)
	require.NoError(t, kerr.ErrorForCode(response.Resources[0].ErrorCode))
}
