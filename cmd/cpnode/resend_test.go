package main

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

func (g *guardedNode) testResendOfAnUnrelatedRecord(t *testing.T) {
	g.topic(t, "t-recreated", "")
	g.topic(t, "t-recreated-dlq", "")
	client := g.client(t)
	now := time.Now()
	source := &kgo.Record{Topic: "t-recreated", Key: []byte("k"), Value: []byte("new"), Timestamp: now}
	require.NoError(t, client.ProduceSync(t.Context(), source).FirstErr())
	origin := []kgo.RecordHeader{
		{Key: "__dlq.errors.topic", Value: []byte("t-recreated")},
		{Key: "__dlq.errors.partition", Value: []byte("0")},
		{Key: "__dlq.errors.offset", Value: []byte("0")},
	}
	earlier := now.Add(-time.Second)
	for _, c := range []struct {
		record kgo.Record
		code   int
		says   string
	}{
		{kgo.Record{Timestamp: earlier}, exitFailed, "is newer than the dead-letter record.*topic undelete"},
		{kgo.Record{Key: []byte("k"), Value: []byte("old"), Timestamp: now}, exitFailed, "differs from.*--copy resends the copy instead"},
		{kgo.Record{Key: []byte("other"), Value: []byte("new"), Timestamp: now}, exitFailed, "differs from"},
		{kgo.Record{Key: []byte("k"), Value: []byte("new"), Timestamp: earlier}, exitOK, "^resent"},
		{kgo.Record{Key: []byte("t-recreated/0/0/g"), Value: []byte{}, Timestamp: now}, exitOK, "^resent"},
	} {
		c.record.Topic = "t-recreated-dlq"
		c.record.Headers = origin
		require.NoError(t, client.ProduceSync(t.Context(), &c.record).FirstErr())
		line := fmt.Sprintf("topic resend t-recreated-dlq -p 0 --offset %d --original -y", c.record.Offset)
		require.Regexp(t, c.says, typing(t, c.code, "", line+g.admin))
	}
	message := typing(t, exitFailed, "", "topic resend t-recreated-dlq -p 0 --offset 0 -y"+g.admin)
	require.Regexp(t, "has no copy.*is newer than the dead-letter record.*topic undelete", message)
}

func (g *guardedNode) testResendOfTransactions(t *testing.T) {
	g.topic(t, "t-revived", "")
	client := g.client(t, kgo.TransactionalID("revived"))
	begin := func() {
		require.NoError(t, client.BeginTransaction())
		require.NoError(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "t-revived", Value: []byte("v")}).FirstErr())
	}
	resend := "topic resend t-revived -p 0" + g.admin + " --offset "
	begin()
	require.Regexp(t, "^warning: .*may be open(?s).*nothing was changed", typing(t, exitFailed, "n\n", resend+"0"))
	require.NoError(t, client.EndTransaction(t.Context(), kgo.TryAbort))
	begin()
	require.NoError(t, client.EndTransaction(t.Context(), kgo.TryCommit))
	runSteps(t, []step{
		{exitOK, "", resend + "0 --dry-run", "^warning: .*belongs to an aborted transaction"},
		{exitFailed, "", resend + "1 --dry-run", "is a transaction marker"},
		{exitOK, "", resend + "2 --dry-run", "^  partition: 0\n  key: null\n  value: v\ndry run"},
	})
}

func (g *guardedNode) testResendToAnotherTopic(t *testing.T) {
	g.topic(t, "t-hashed --partitions 2", "")
	g.topic(t, "t-rehashed --partitions 2", "")
	const record = `{"key":"k","value":"v"}`
	resend := "topic resend t-hashed --offset 0 --to t-rehashed -y" + g.admin
	runSteps(t, []step{
		{exitOK, record, "topic produce t-hashed --input-format json --partition 0" + g.writer, ""},
		{exitOK, record, "topic produce t-hashed --input-format json --partition 1" + g.writer, ""},
		{exitOK, "", resend + " -p 0", "^resent .* of t-rehashed-0\n$"},
		{exitOK, "", resend + " -p 1", "^warning: the key is in partition 1 .*murmur2.*\nresent .* of t-rehashed-0\n$"},
		{exitOK, "", resend + " -p 1 --to-partition 1", "^resent .* of t-rehashed-1\n$"},
		{exitFailed, "", resend + " -p 1 --to-partition 2", "has no partition 2"},
		{exitUsage, "", resend + " -p 1 --to-partition=-1", "must be >= 0"},
	})
}

func (g *guardedNode) testRejectedResend(t *testing.T) {
	g.topic(t, "t-unkeyed", "v\n")
	g.topic(t, "t-only-keys --config cleanup.policy=compact", "")
	message := typing(t, exitFailed, "", "topic resend t-unkeyed -p 0 --offset 0 --to t-only-keys -y"+g.admin)
	require.Contains(t, message, "requires a key")
	require.NotContains(t, message, "line ")
}
