package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/cpnode/cpnode/admin/kafkaclient"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/command/topic"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/completion"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/lists"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/internal/net/loopback"
	"github.com/cpnode/cpnode/ops"
)

// guardedNode has access control on, and users with only the permissions that each verb needs. The fields are flags.
type guardedNode struct {
	kafka                                                     string
	nobody, admin, writer, reader, watcher, deleter, observer string
}

func startGuardedNode(t *testing.T) *guardedNode {
	addr, err := loopback.FreeAddr()
	require.NoError(t, err)
	dir := filepath.Join(t.TempDir(), "data")
	g := &guardedNode{kafka: addr, nobody: " --endpoints " + startDev(t, dir, "--kafka.listen.addr", addr, "--broker.rack", "eu-1a").URL()}
	owner, password := " --data-dir "+dir, secretFile(t, "open sesame\r\n")
	for name, u := range map[string]struct {
		flags *string
		acls  []string
	}{
		"admin":    {&g.admin, nil},
		"writer":   {&g.writer, []string{"write --topic t-*"}},
		"reader":   {&g.reader, []string{"read --topic t-*", "read --group g-*"}},
		"watcher":  {&g.watcher, []string{"describe --topic t-*", "describe --group g-*"}},
		"deleter":  {&g.deleter, []string{"delete --group g-*"}},
		"observer": {&g.observer, []string{"describe --cluster", "describe --group g-next", "describe --group g-seen"}},
	} {
		typing(t, exitOK, "open sesame\n", fmt.Sprintf("user add %s --admin=%t%s", name, u.acls == nil, owner))
		for _, acl := range u.acls {
			typing(t, exitOK, "", "acl add "+name+" --allow "+acl+owner)
		}
		*u.flags = g.nobody + " --user " + name + " --password-file " + password
	}
	typing(t, exitOK, "", "access on --yes"+owner)
	return g
}

// topic creates one and writes lines to it.
func (g *guardedNode) topic(t *testing.T, nameAndFlags, lines string) {
	typing(t, exitOK, "", "topic create "+nameAndFlags+g.admin)
	typing(t, exitOK, lines, "topic produce "+strings.Fields(nameAndFlags)[0]+g.writer)
}

func (g *guardedNode) client(t *testing.T, options ...kgo.Opt) *kgo.Client {
	return kafkaClient(t, g.kafka, append(options, kgo.SASL(scram.Auth{User: "admin", Pass: "open sesame"}.AsSha512Mechanism()))...)
}

func (g *guardedNode) group(t *testing.T, id, as string) (described kafkaclient.Group) {
	require.NoError(t, json.Unmarshal([]byte(mustRun(t, strings.Fields("group describe -o json "+id+as)...)), &described))
	return described
}

// step is a command line with what it must print, as a pattern.
type step struct {
	code              int
	input, line, says string
}

func runSteps(t *testing.T, steps []step) {
	t.Helper()
	for _, s := range steps {
		require.Regexp(t, s.says, typing(t, s.code, s.input, s.line), s.line)
	}
}

func TestKafkaVerbs(t *testing.T) { // not in parallel: it changes the patience, for a busy machine
	before := completion.Patience
	t.Cleanup(func() { completion.Patience = before })
	completion.Patience = time.Minute
	g := startGuardedNode(t)
	t.Run("profiles", g.testProfiles)
	for name, test := range map[string]func(*testing.T){
		"produce": g.testProduce, "large and binary records": g.testBytes, "positions": g.testPositions, "transactions": g.testTransactions,
		"commits": g.testCommits, "members": g.testMembers, "reset and delete": g.testReset,
		"logins": g.testLogins, "topics and brokers": g.testLists,
		"consumer protocol": g.testConsumerProtocol, "added partitions": g.testAddedPartitions,
		"copies into more partitions": g.testCopyIntoMorePartitions, "large record that compresses": g.testLargeRecordIsCompressed,
		"copies": g.testCopies, "no compression": g.testNoCompression, "last records": g.testLastRecords,
		"schemas": g.testSchemas, "records with schemas": g.testRecordsWithSchemas, "schemas in the web UI": g.testSchemasInTheUI,
		"visible topics": g.testVisibleTopics, "quotas": g.testQuotasAndGroupConfigs, "share groups": g.testShareGroups,
		"streams groups": g.testStreamsGroups, "streams group that is not ready": g.testStreamsGroupThatIsNotReady,
		"group configs": g.testGroupConfigs, "copy and delete offsets": g.testCopyAndDeleteOffsets, "dead letters": g.testDeadLetters,
		"resend of an unrelated record": g.testResendOfAnUnrelatedRecord, "resend of transactions": g.testResendOfTransactions,
		"resend to another topic": g.testResendToAnotherTopic, "rejected resend": g.testRejectedResend,
		"offsets in the trash": g.testOffsetsInTheTrash, "copy keeps metadata": g.testCopyKeepsMetadata,
		"deleted topic of a share consumer": g.testShareConsumerOfADeletedTopic, "ranges": g.testRanges,
		"numbers": g.testNumbers, "compatibility": g.testCompatibility, "copy beyond the end": g.testCopyBeyondTheEnd,
		"lag of stopped groups": g.testLagOfStoppedGroups,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t)
		})
	}
}

func (g *guardedNode) testProduce(t *testing.T) {
	g.topic(t, "t-keys --partitions 3", "")
	g.topic(t, "t-compact --config cleanup.policy=compact", "")
	runSteps(t, []step{
		{exitOK, "\ufeffa:1:x\r\nb:\n", "topic produce t-keys -K : -Z -p 2 -H h=1,2 -H i:j" + g.writer,
			"^2 records written to t-keys, partition 2, offsets 0 to 1\n$"},
		{exitOK, "\nlast", "topic produce t-keys -k c -p 2 -o json" + g.writer, `"records": 2,\s+"failed": 0,(?s).*"last_offset": 3`},
		{exitOK, "", "topic consume t-keys -e --print partition,offset,key,headers,value" + g.reader,
			"^2\t0\ta\th=1,2,i=j\t1:x\n2\t1\tb\th=1,2,i=j\t\n2\t2\tc\t\t\n2\t3\tc\t\tlast\n$"},
		{exitOK, "", "topic consume t-keys -p 2 --offset 1 -n 2 -o json" + g.reader,
			`^{"topic":"t-keys","partition":2,"offset":1,"timestamp":\d+,"key":"b","value":null,.*\n.*"value":"","headers":\[\],` +
				`"partition_count":3}\n$`},
		{exitOK, "", "topic consume t-keys -p 0,1 -e" + g.reader, "^$"},
		{exitOK, "x\n", "topic produce t-keys -k 21" + g.writer, "partition 0,"}, // murmur2 is -973932308, as in Java
		{exitFailed, "a:1\nb\nc:3\n", "topic produce t-keys -K :" + g.writer, `^1 record written.*\n.*line 2: has no key separator ":"`},
		{exitFailed, "x\n", "topic produce t-compact" + g.writer, "0 records written to t-compact; 1 failed\n.*line 1: .*requires a key"},
		{exitFailed, `{"id": 1}`, "topic produce t-keys --input-format json" + g.writer, `line 1: .*unknown field "id"`},
		{exitFailed, `{"key": "a"}`, "topic produce t-keys --input-format json" + g.writer, `line 1: has no "value"`},
		{exitOK, "\xff\xfex\x00", "topic produce t-keys" + g.writer, "1 record written"},
		{exitFailed, "x\n", "topic produce t-keys -p 3" + g.writer, "has no partition 3"},
		{exitFailed, "x\n", "topic produce t-none" + g.writer, "topic t-none does not exist"},
		{exitFailed, "", "topic consume t-none" + g.admin, "topic t-none does not exist"},
		{exitOK, "x\n", "topic produce t-new" + g.admin, "1 record written"},
		{exitFailed, "x\n", "topic produce t-keys" + g.reader, "requires the permission write on topic t-keys"},
		{exitFailed, "", "topic consume t-keys -e" + g.writer, "requires the permission read on topic t-keys"},
		{exitFailed, "", "topic consume t-keys -e -g other" + g.reader, "requires the permission read on group other"},
	})
	require.Equal(t, "t-keys", offered(t, "topic produce"+g.writer+" t-k"))
	require.Equal(t, "t-keys", offered(t, "topic consume"+g.reader+" t-k"))
}

func (g *guardedNode) testBytes(t *testing.T) {
	noise := make([]byte, 2<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	g.topic(t, "t-large --config max.message.bytes=4MiB", "")
	g.topic(t, "t-copy --config max.message.bytes=4MiB", "")
	g.topic(t, "t-small --config max.message.bytes=2000", "")
	lines := "a\n" + strings.Repeat("long", 400_000) + "\n\x1b[2J\n"
	runSteps(t, []step{
		{exitOK, lines, "topic produce t-large -z none" + g.writer, "3 records"},
		{exitOK, string(noise), "topic produce t-large --input-format raw" + g.writer, "1 record"},
		{exitFailed, string(noise), "topic produce t-small --input-format raw" + g.writer,
			"line 1: MESSAGE_TOO_LARGE: .*max.message.bytes"},
		{exitOK, strings.Repeat("line\n", 1000), "topic produce t-small -z none" + g.admin, "1000 records"},
	})
	exported := typing(t, exitOK, "", "topic consume t-large -e -o json"+g.reader)
	require.Equal(t, 1, strings.Count(exported, `"value_encoding":"base64"`))
	typing(t, exitOK, exported, "topic produce t-copy --input-format json"+g.writer)
	require.True(t, lines+string(noise)+"\n" == typing(t, exitOK, "", "topic consume t-copy -e"+g.reader), "the bytes differ")
}

func (g *guardedNode) testPositions(t *testing.T) {
	g.topic(t, "t-times", "")
	var input string
	for _, hours := range []time.Duration{72, 3, 2, 0} {
		input += fmt.Sprintf(`{"value": "%d", "timestamp": %d}`+"\n", hours, time.Now().Add(-hours*time.Hour).UnixMilli())
	}
	typing(t, exitOK, input, "topic produce t-times --input-format json"+g.writer)
	for offset, want := range map[string]string{
		"start": "72 3 2 0", "end": "", "1": "3 2 0", "99": "", "-1": "0",
		"-99": "72 3 2 0", "-150m": "2 0", "-2d": "3 2 0", "2999-01-01": "",
		time.Now().Add(-time.Hour).Format(time.RFC3339): "0",
	} {
		r := cpnode(t, strings.Fields("topic consume t-times -e --offset "+offset+g.reader)...)
		require.Equal(t, exitOK, r.code, r.stderr)
		require.Equal(t, strings.Fields(want), strings.Fields(r.stdout), offset)
		require.Equal(t, offset == "99" || offset == "2999-01-01", r.stderr != "", "%s: %s", offset, r.stderr)
	}
	reset := "group reset g-times --topic t-times --share=false --dry-run" + g.reader
	runSteps(t, []step{
		{exitOK, "", reset + " --to 1798576000000", "^warning: offset 1798576000000 is beyond the end of t-times-0, so 4 is used"},
		{exitOK, "", reset + " --to 2999-01-01", "^warning: 2999-01-01T00:00:00Z is in the future"},
		{exitOK, "", reset + " --to 4", "^TOPIC"},
		{exitOK, "", "topic consume t-times -e -n 010" + g.reader, "^warning: --num: 010 is read as the octal number for 8"},
	})
}

// The last stable offset follows an aborted record, so no record that a consumer gets tells it of the end.
func (g *guardedNode) testTransactions(t *testing.T) {
	g.topic(t, "t-txn", "plain\n")
	begin := func(value string) *kgo.Client {
		c := g.client(t, kgo.TransactionalID(value))
		require.NoError(t, c.BeginTransaction())
		require.NoError(t, c.ProduceSync(t.Context(), &kgo.Record{Topic: "t-txn", Value: []byte(value)}).FirstErr())
		return c
	}
	aborted, open := begin("aborted"), begin("open")
	require.NoError(t, aborted.EndTransaction(t.Context(), kgo.TryAbort))
	require.Equal(t, "plain\naborted\nopen\n", typing(t, exitOK, "", "topic consume t-txn -e --read-committed=false"+g.reader))
	require.Regexp(t, "^warning: .* behind an open transaction.*\nplain\n$", typing(t, exitOK, "", "topic consume t-txn -e"+g.reader))
	require.NoError(t, open.EndTransaction(t.Context(), kgo.TryCommit))
	require.Equal(t, "plain\nopen\n", typing(t, exitOK, "", "topic consume t-txn -e -g g-txn"+g.reader))
	require.Zero(t, g.group(t, "g-txn", g.watcher).LagRecords, "markers are no lag")
}

// shortPipe takes so many bytes, and then has no reader.
type shortPipe int

func (p shortPipe) Write(data []byte) (int, error) { return min(int(p), len(data)), syscall.EPIPE }

func (g *guardedNode) testCommits(t *testing.T) {
	g.topic(t, "t-commits", "1\n2\n3\n4\n5\n6\n")
	line := "topic consume t-commits -g g-commits" + g.reader
	require.Equal(t, "1\n2\n", typing(t, exitOK, "", line+" -n 2"))
	var stderr bytes.Buffer
	require.Equal(t, exitOK, run(t.Context(), strings.Fields(line), nil, shortPipe(len("3\n4")), &stderr), &stderr)
	require.EqualValues(t, 3, g.group(t, "g-commits", g.watcher).Partitions[0].Offset, "half a record is not printed")
	require.Contains(t, stderr.String(), "group g-commits has committed all records written to the pipe")

	ctx, interrupt := context.WithCancel(t.Context())
	out := &listening{onWrite: interrupt}
	require.Equal(t, exitInterrupted, run(ctx, strings.Fields(line), nil, out, &stderr), &stderr)
	require.Equal(t, "4\n5\n6\n", out.text.String())
	after := g.group(t, "g-commits", g.watcher)
	require.EqualValues(t, 6, after.Partitions[0].Offset)
	require.Empty(t, after.Members)
	require.Empty(t, typing(t, exitOK, "", line+" -e"))
	require.Regexp(t, "only where group g-late has no commit.*\n6\n$",
		typing(t, exitOK, "", "topic consume t-commits -g g-late -e --offset -1"+g.reader))
}

func (g *guardedNode) testAddedPartitions(t *testing.T) {
	g.topic(t, "t-grows", "first\n")
	out := &listening{onWrite: sync.OnceFunc(func() {
		typing(t, exitOK, "", "topic alter t-grows --partitions 2"+g.admin)
		typing(t, exitOK, "second\n", "topic produce t-grows -p 1"+g.writer)
	})}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var stderr bytes.Buffer
	require.Equal(t, exitOK, run(ctx, strings.Fields("topic consume t-grows -n 2"+g.reader), nil, out, &stderr), &stderr)
	require.Equal(t, "first\nsecond\n", out.text.String())
}

func (g *guardedNode) testMembers(t *testing.T) {
	g.topic(t, "t-members --partitions 2", "")
	typing(t, exitOK, "1\n2\n3\n", "topic produce t-members -p 1"+g.writer)
	typing(t, exitOK, "", "group reset g-members --topic t-members:0 --to end -y"+g.reader)
	require.EqualValues(t, 3, g.group(t, "g-members", g.watcher).LagRecords, "of the partition without a commit")
	admin, err := kafkaclient.Connect(t.Context(), kafkaclient.Config{Brokers: []string{g.kafka}, User: "admin", Password: "open sesame"})
	require.NoError(t, err)
	defer admin.Close()
	plan, err := admin.PlanReset(t.Context(), kafkaclient.ResetOptions{Group: "g-members"})
	require.NoError(t, err)

	member := g.client(t, kgo.ConsumerGroup("g-members"), kgo.ConsumeTopics("t-members"),
		kgo.DisableAutoCommit(), kgo.FetchMaxWait(100*time.Millisecond), kgo.ClientID("shop\x1b[2J"))
	require.NoError(t, member.PollFetches(t.Context()).Err())
	require.ErrorContains(t, admin.ApplyReset(t.Context(), plan), "stop its consumers", "one joined after the question")
	runSteps(t, []step{
		{exitOK, "", "group describe g-members" + g.watcher, `Stable, 1 member(?s).*t-members +0 +0 +0 +0 +0s +#1 shop\\x1b.*` +
			`t-members +1 +- +3 +3 +\d+s +#1 .*127.0.0.1 .* t-members:0,1\n$`},
		{exitOK, "", "group list" + g.watcher, `g-members +Stable +1 +3 +\d+s +t-members +classic\n`},
		{exitFailed, "", "group reset g-members --to start -y" + g.reader, "stop its consumers"},
		{exitFailed, "", "group delete g-members -y" + g.deleter, "stop its consumers"},
	})
}

func (g *guardedNode) testConsumerProtocol(t *testing.T) {
	g.topic(t, "t-next", "1\n2\n")
	member := g.client(t, kgo.ConsumerGroup("g-next"), kgo.ConsumeTopics("t-next"), kgo.DisableAutoCommit(), kgo.ServerSideBalancer())
	require.NoError(t, member.CommitRecords(t.Context(), member.PollRecords(t.Context(), 1).Records()...))
	runSteps(t, []step{
		{exitOK, "", "group describe g-next" + g.watcher, `1 member, consumer protocol(?s).*t-next +0 +1 +2 +1 +\d+s +#1 .* t-next:0\n$`},
		{exitOK, "", "group list" + g.watcher, `g-next +\w+ +1 +1 `},
		{exitOK, "", "topic consume t-next -g g-hidden -n 1" + g.reader, `1\n`},
		{exitOK, "", "topic consume t-next -g g-seen -n 1" + g.reader, `1\n`},
		{exitOK, "", "group list" + g.observer, `^GROUP(?s).*\ng-hidden .*\ng-next .*\ng-seen `},
		{exitOK, "", "group describe g-next" + g.observer, `1 member, consumer protocol(?s).*t-next +0 +1 +2 +1 +\d+s +#1 .* t-next:0\n$`},
		{exitOK, "", "acl add deleter --allow describe --group g-next" + g.admin, ""},
		{exitOK, "", "group describe g-next" + g.deleter, `^note: only the lag in topics .*\n.*1 member(?s).*no offsets`},
		{exitOK, "", "group list" + g.deleter, `\ng-next +\w+ +1 +0 +0s +- `},
		{exitFailed, "", "group reset g-next --to start -y" + g.reader, "stop its consumers"},
	})
	member.Close()
	runSteps(t, []step{
		{exitOK, "", "group reset g-next --to start -y" + g.reader, "t-next +0 +1 +0 "},
		{exitOK, "", "topic consume t-next -g g-next -e" + g.reader, "^1\n2\n$"},
		{exitOK, "", "group delete g-next -y" + g.deleter, "deleted"},
	})
}

func (g *guardedNode) testReset(t *testing.T) {
	g.topic(t, "t-reset", "1\n2\n3\n4\n")
	next := "topic consume t-reset -g g-reset -n 1" + g.reader
	runSteps(t, []step{
		{exitFailed, "", "group reset g-reset --to start -y" + g.reader, "group g-reset does not exist"},
		{exitOK, "", next, "^1\n$"},
		{exitOK, "", "group describe g-reset" + g.admin, `lag 3 records, time lag \d+s\n(?s).*t-reset +0 +1 +4 +3 +\d+s +-\n$`},
		{exitOK, "", "group describe g-reset" + g.watcher, `time lag \d+s\n(?s).*t-reset +0 +1 +4 +3 +\d+s +-\n$`},
		{exitOK, "", "group list -o json" + g.admin, `"group_id": "g-reset",[^\]]*"lag_records": 3,\s+"lag_ms": \d`},
		{exitFailed, "", "group describe g-reset" + g.writer, "requires the permission describe on group g-reset"},
		{exitOK, "", "group reset g-reset --to end --dry-run" + g.watcher, `t-reset +0 +1 +4 +\+3 +0\ndry run`},
		{exitFailed, "n\n", "group reset g-reset --to end" + g.reader,
			`\+3 +0\n.*: Reset the offsets of group g-reset in 1 partition\? .*aborted`},
		{exitFailed, "", "group reset g-reset --to end -y" + g.watcher, "requires the permission read on group g-reset"},
		{exitOK, "", next, "^2\n$"},
		{exitOK, "y\n", "group reset g-reset --to -1h" + g.reader, `t-reset +0 +2 +0 +-2 +4\n`},
		{exitOK, "", next, "^1\n$"},
		{exitOK, "", "group reset g-reset --shift-by 2 -y -o json" + g.reader, `^{(?s).*"applied": true.*"new_offset": 3`},
		{exitOK, "", next, "^4\n$"},
		{exitFailed, "", "group reset g-reset --to 0 -t t-reset:1 -y" + g.reader, "has no partition 1"},
	})
	require.Equal(t, "g-reset", offered(t, "group describe"+g.watcher+" g-res"))
	require.Equal(t, "t-reset", offered(t, "group reset g-reset"+g.reader+" --topic t-res"))
	runSteps(t, []step{
		{exitFailed, "", "group delete g-reset -y" + g.reader, "requires the permission delete on group g-reset"},
		{exitFailed, "", "group delete g-reset g-typo -y" + g.deleter, "group g-typo does not exist"},
		{exitFailed, "n\n", "group delete g-reset" + g.deleter, "aborted"},
		{exitOK, "", "group delete g-reset -y -o json" + g.deleter, `"deleted": \[\s+"g-reset"`},
		{exitFailed, "", "group describe g-reset" + g.watcher, "does not exist"},
	})
}

func (g *guardedNode) testLogins(t *testing.T) {
	g.topic(t, "t-logins", "hello\n")
	file := func(mechanism, password string) string {
		return " --command-config " + secretFile(t, "security.protocol=SASL_PLAINTEXT\r\nsasl.mechanism="+mechanism+"\r\n"+
			"sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \\\r\n username=\"reader\" password=\""+
			password+"\";\r\n")
	}
	token := " --token-file " + secretFile(t, mustRun(t, strings.Fields("token create reader --for 1d"+g.admin)...))
	read, direct := "topic consume t-logins -e", " -b "+g.kafka
	runSteps(t, []step{
		{exitOK, "", read + direct + file("SCRAM-SHA-256", "open sesame"), "^hello\n$"},
		{exitOK, "", read + g.nobody + file("PLAIN", "open sesame"), "^hello\n$"},
		{exitOK, "", read + g.nobody + token + file("SCRAM-SHA-512", "open sesame"), "^hello\n$"},
		{exitOK, "", read + direct + strings.TrimPrefix(g.reader, g.nobody), "^hello\n$"},
		{exitFailed, "", read + direct + file("SCRAM-SHA-512", "wrong"), "the password is wrong"},
		{exitUsage, "", read + direct + file("GSSAPI", "x"), "Kerberos"},
		{exitFailed, "", read + g.nobody, "authentication required.*--user"},
		{exitFailed, "", read + " --endpoints http://" + g.kafka, "use --bootstrap-server"},
		{exitFailed, "", read + direct, "may require authentication.*max.connections.per.ip"},
		{exitFailed, "", read + g.nobody + token, "a token .* cannot authenticate to a Kafka listener"},
	})
}

func (g *guardedNode) testLists(t *testing.T) {
	g.topic(t, "t-list", "1\n2\n3\n")
	runSteps(t, []step{
		{exitOK, "", "cluster status" + g.admin, `BROKER .*\n1000001 +dev +yes +eu-1a +` + g.kafka + ` +PLAINTEXT +\S+ +\d+\n`},
		{exitOK, "", "topic alter t-list --partitions 3" + g.admin, "3 partitions, previously 1\n"},
		{exitOK, "", "topic alter t-list --partitions 3" + g.admin, "^topic t-list already has 3 partitions\n$"},
		{exitFailed, "", "topic alter t-list --partitions 2" + g.admin, "has 3 partitions, not 2, and none can be removed"},
		{exitOK, "", "topic alter t-list --config min.insync.replicas=2,retention.ms=7d" + g.admin,
			"^warning: min.insync.replicas=2 has no effect: [^\n]*\ntopic"},
		{exitOK, "", "topic describe t-list" + g.admin, `retention.ms=604800000\nno effect: min.insync.replicas\n`},
		{exitOK, "", "topic alter t-list --unset min.insync.replicas" + g.admin, "^topic"},
		{exitOK, "", "topic create t-inert --config diskless.enable=false" + g.admin, "diskless.enable=false has no effect"},
	})
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		typing(t, exitOK, "x\n", "topic produce t-list -p 2"+g.writer)
		assert.Regexp(c, `t-list +\S+ +3 +- +\d+ B +\d+ +(0\.\d*)?[1-9]`, typing(t, exitOK, "", "topic list"+g.admin))
	}, time.Minute, 200*time.Millisecond)
	require.Regexp(t, `"topic_name": "t-list",[^\]]*?"bytes": [1-9]`, typing(t, exitOK, "", "topic list -o json"+g.admin))
}

func TestKafkaVerbsCheckFlagsBeforeConnecting(t *testing.T) {
	t.Parallel()
	addr, err := loopback.FreeAddr()
	require.NoError(t, err)
	for line, says := range map[string]string{
		"topic consume t --offset 1h": "--offset: ", "topic consume t -n 0": "--num: ", "topic consume t -g g -p 1": "only one of them",
		"topic consume t --print body": "--print: ", "topic produce t -H x": "--header: ", "topic produce t -k a -K :": "only one of them",
		"topic produce t -z zip": "--compression: ", "group reset g": "--to", "group reset g --to 1 --shift-by 1": "--to",
		"group reset g --to 1 -t a:x": "not a partition", "group list -b http://" + addr: "--endpoints",
	} {
		require.Contains(t, typing(t, exitUsage, "", line+" -b "+addr), says, line)
	}
	require.Contains(t, typing(t, exitFailed, "", "group list -b "+addr), "no Kafka broker is reachable at "+addr)
}

func TestRecordsCannotControlATerminal(t *testing.T) {
	t.Parallel()
	r := &kgo.Record{Value: []byte("é\x1b]0;x\a\u009b\u202e\n")}
	for outputFormat, want := range map[output.Format]string{
		output.Text: "<null>\t" + `é\x1b]0;x\a\u009b\u202e\n` + "\n", output.JSON: `"é\u001b]0;x\u0007\u009b\u202e\n"`,
	} {
		format, err := topic.RecordFormat(outputFormat, []string{"key", "value"}, true, &topic.RecordDecoder{})
		require.NoError(t, err)
		require.Contains(t, string(format(nil, r, 1)), want)
	}
}

func TestListenersToTry(t *testing.T) {
	t.Parallel()
	brokers := []api.BrokerStatus{{Listeners: []ops.Listener{
		{Name: "A", Protocol: ops.ProtocolSASLPlaintext},
		{Name: "B", Protocol: ops.ProtocolSSL}, {Name: "C", Protocol: ops.ProtocolPlaintext},
	}}}
	order := func(secure, logsIn bool) string {
		routes := connection.ListenersToTry(brokers, secure, logsIn)
		return strings.Join(lists.Map(routes, func(r connection.Route) string { return r.Name }), "")
	}
	require.Equal(t, "CBA", order(false, false))
	require.Equal(t, "ACB", order(false, true))
	require.Equal(t, "B", order(true, true), "TLS does not fall back to plaintext")
}

// atEnd is an input that calls a function when it is first read, and is empty.
type atEnd func()

func (f atEnd) Read([]byte) (int, error) { f(); return 0, io.EOF }

func TestProduceGivesUpOnABrokerThatIsGone(t *testing.T) {
	t.Parallel()
	addr, err := loopback.FreeAddr()
	require.NoError(t, err)
	n := startDev(t, filepath.Join(t.TempDir(), "data"), "--kafka.listen.addr", addr)
	var out bytes.Buffer
	in := io.MultiReader(atEnd(n.Kill), strings.NewReader("a\nb\n"))
	require.Equal(t, exitFailed, run(t.Context(), strings.Fields("topic produce t --timeout 1s --endpoints "+n.URL()), in, &out, &out))
	require.Regexp(t, "0 records written to t; 2 failed\n.*did not acknowledge", out.String())
}

// Until its session ends, clients are sent to a broker that has died.
func TestGroupDescribeOutlastsADeadBroker(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("-short: starts three processes and waits for a session to end")
	}
	c, err := newCluster(t, t.TempDir())
	require.NoError(t, err)
	t.Cleanup(c.Close)
	c.Flags = append(c.Flags, "--kafka.listen.addr=127.0.0.1:0",
		"--object.store.url=file://"+t.TempDir(), "--broker.session.timeout.ms=4000")
	require.NoError(t, c.Start(t.Context()))
	leader, err := c.leader(t.Context())
	require.NoError(t, err)
	at := " --endpoints " + leader.URL()
	require.Eventually(t, func() bool {
		brokers, _ := leader.client.Brokers(t.Context())
		return len(slices.DeleteFunc(brokers, func(b api.BrokerStatus) bool { return b.Fenced })) == 3
	}, time.Minute, 20*time.Millisecond)
	typing(t, exitOK, "", "topic create t --partitions 30"+at)
	typing(t, exitOK, "a\nb\n", "topic produce t"+at)
	typing(t, exitOK, "", "group reset g --topic t --to start --yes"+at)
	c.nodes[slices.IndexFunc(c.nodes, func(n *child) bool { return n != leader })].Kill()
	require.Contains(t, typing(t, exitOK, "", "group describe g"+at), "lag 2 records")
}

func TestGroupCommandsReportAFrozenBroker(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("-short: starts three processes and waits for probes to time out")
	}
	c, err := newCluster(t, t.TempDir())
	require.NoError(t, err)
	t.Cleanup(c.Close)
	// The session outlasts the test, so the frozen broker keeps its groups.
	c.Flags = append(c.Flags, "--kafka.listen.addr=127.0.0.1:0",
		"--object.store.url=file://"+t.TempDir(), "--broker.session.timeout.ms=300000")
	require.NoError(t, c.Start(t.Context()))
	leader, err := c.leader(t.Context())
	require.NoError(t, err)
	at := " --endpoints " + leader.URL()
	var brokers []api.BrokerStatus
	require.Eventually(t, func() bool {
		brokers, _ = leader.client.Brokers(t.Context())
		return len(brokers) == 3 && !slices.ContainsFunc(brokers, func(b api.BrokerStatus) bool { return b.Fenced })
	}, time.Minute, 20*time.Millisecond)
	typing(t, exitOK, "", "topic create t --partitions 30"+at)
	typing(t, exitOK, "a\nb\n", "topic produce t"+at)
	typing(t, exitOK, "", "group reset g --topic t --to start --yes"+at)
	victim := c.nodes[slices.IndexFunc(c.nodes, func(n *child) bool { return n != leader })]
	require.NoError(t, victim.Pause())

	require.Regexp(t, `(?m)^g +Empty +0 +2 `, typing(t, exitOK, "", "group list"+at), "a node stands in")
	require.Contains(t, typing(t, exitOK, "", "group describe g"+at), "lag 2 records")

	var addrs []string
	for _, b := range brokers {
		addrs = append(addrs, b.Listeners[0].Addr)
	}
	var out, messages bytes.Buffer
	args := strings.Fields("group list -o json -b " + strings.Join(addrs, ","))
	require.Equal(t, exitFailed, run(t.Context(), args, nil, &out, &messages))
	var list kafkaclient.GroupList
	require.NoError(t, json.Unmarshal(out.Bytes(), &list))
	require.True(t, list.Incomplete)
	require.NotEmpty(t, list.Unresponsive)
	require.Contains(t, messages.String(), "the list is incomplete: "+list.Unresponsive[0].Error())

	out.Reset()
	args = strings.Fields("cluster log-level -o json" + at + "," + victim.URL())
	require.Equal(t, exitFailed, run(t.Context(), args, nil, &out, &messages))
	var levels struct {
		Failed []string `json:"failed_endpoints"`
	}
	require.NoError(t, json.Unmarshal(out.Bytes(), &levels))
	require.Equal(t, []string{victim.URL()}, levels.Failed)
}
