package broker

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// wide is a request with every partition of some topics.
func wide(key kmsg.Key, version int16, topics []string, partitions int) kmsg.Request {
	r := target{group: "g"}.request(key, version)
	list := reflect.ValueOf(r).Elem().FieldByName("Topics")
	model := list.Index(0)
	list.Set(reflect.MakeSlice(list.Type(), len(topics), len(topics)))
	for i, name := range topics {
		list.Index(i).Set(model)
		list.Index(i).FieldByName("Topic").SetString(name)
		all := reflect.MakeSlice(model.FieldByName("Partitions").Type(), partitions, partitions)
		for p := range partitions {
			number := all.Index(p)
			if number.Kind() == reflect.Struct {
				number.Set(model.FieldByName("Partitions").Index(0))
				number = number.FieldByName("Partition")
			}
			number.SetInt(int64(p))
		}
		list.Index(i).FieldByName("Partitions").Set(all)
	}
	return r
}

func countNumbers(r kmsg.Response, suffix string, want func(int64) bool) (n int) {
	eachNumber(reflect.ValueOf(r), "", suffix, func(_ string, number int64) {
		if want(number) {
			n++
		}
	})
	return n
}

func testWideRequests(t *testing.T, limits ops.Limits, topicCount, partitions int) {
	b := startCounted(t, func(c *raftnode.Config, _ *Config) { c.Settings.Limits = limits })
	topics, l, total := b.addTopics(t, topicCount, int32(partitions)), dialLine(t, b.addr), topicCount*partitions
	require.Empty(t, codesIn(l.ask(target{group: "g"}.request(kmsg.FindCoordinator, 4))))
	ask := func(r kmsg.Request) kmsg.Response {
		response, calls := b.askCounting(l, r)
		require.Empty(t, slices.Compact(codesIn(response)), "%T", r)
		require.Equal(t, total, countNumbers(response, ".Partition", func(int64) bool { return true }), "%T", r)
		require.LessOrEqual(t, calls, 10+2*total/limits.Items, "%T", r)
		return response
	}
	committed := func(r kmsg.Request) int { return countNumbers(ask(r), ".Offset", func(o int64) bool { return o == 0 }) }
	ask(wide(kmsg.OffsetCommit, 8, topics, partitions))
	require.Equal(t, total, committed(wide(kmsg.OffsetFetch, 7, topics, partitions)))
	require.Equal(t, total, committed(&kmsg.OffsetFetchRequest{Version: 7, Group: "g"}))
	require.Len(t, l.ask(&kmsg.ListGroupsRequest{}).(*kmsg.ListGroupsResponse).Groups, 1)
	ask(wide(kmsg.OffsetDelete, 0, topics, partitions))
	require.Zero(t, committed(wide(kmsg.OffsetFetch, 7, topics, partitions)))
	ends := ask(wide(kmsg.OffsetForLeaderEpoch, 4, topics, partitions))
	require.Equal(t, total, countNumbers(ends, ".EndOffset", func(o int64) bool { return o == 0 }))
	ask(wide(kmsg.DeleteRecords, 2, topics, partitions))
	ask(wide(kmsg.DescribeProducers, 0, topics, partitions))
	ask(wide(kmsg.DescribeLogDirs, 4, topics, partitions))
	ask(&kmsg.DescribeLogDirsRequest{Version: 4})
}

func TestWideRequestsAreSplitByTheConfiguredLimits(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		limits := ops.DefaultLimits()
		limits.Items, limits.AnswerRows = 50, 120
		testWideRequests(t, limits, 4, 110)
	})
}

func TestRequestsOf100000Partitions(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: creates 100,000 partitions")
	}
	simtime.Run(t, func(t *testing.T) {
		testWideRequests(t, ops.DefaultLimits(), 10, 10_000)
	})
}

func TestRequestsOfManyGroupsAreSplit(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t, func(c *raftnode.Config, _ *Config) { c.Settings.Limits.Items = 100 })
		l, fetch := dialLine(t, b.addr), &kmsg.OffsetFetchRequest{Version: 8}
		var ids []string
		for i := range 450 {
			ids = append(ids, fmt.Sprint("g", i))
			fetch.Groups = append(fetch.Groups, kmsg.OffsetFetchRequestGroup{Group: ids[i]})
		}
		for _, c := range []struct {
			request kmsg.Request
			want    int16
		}{
			{&kmsg.FindCoordinatorRequest{Version: 4, CoordinatorKeys: ids}, 0},
			{fetch, 0},
			{&kmsg.DescribeGroupsRequest{Version: 6, Groups: ids}, kerr.GroupIDNotFound.Code},
			{&kmsg.DeleteGroupsRequest{Version: 2, Groups: ids}, kerr.GroupIDNotFound.Code},
		} {
			response, calls := b.askCounting(l, c.request)
			require.Equal(t, len(ids),
				countNumbers(response, "s.ErrorCode", func(code int64) bool { return code == int64(c.want) }), "%T", c.request)
			require.Less(t, calls, len(ids)/4, "%T", c.request)
		}
	})
}

func TestUnknownTopicIsLookedUpOnceARequest(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t)
		response, calls := b.askCounting(dialLine(t, b.addr),
			wide(kmsg.DeleteRecords, 2, append(b.addTopics(t, 1, 1), "unknown", "\xff"), 500))
		require.Equal(t, 3*500-1,
			countNumbers(response, ".ErrorCode", func(code int64) bool { return code == int64(kerr.UnknownTopicOrPartition.Code) }))
		require.Equal(t, 3, calls, "two look-ups and one delete-records")
	})
}

func TestWhatARequestRepeatsIsAnsweredOnce(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t)
		l, name := dialLine(t, b.addr), b.addTopics(t, 1, 3)[0]
		require.Empty(t, codesIn(l.ask(target{group: "g"}.request(kmsg.FindCoordinator, 4))))
		names := slices.Repeat([]string{name}, 500)
		for _, r := range []kmsg.Request{
			&kmsg.MetadataRequest{Version: 1, Topics: slices.Repeat([]kmsg.MetadataRequestTopic{{Topic: &name}}, 500)},
			&kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 2000,
				Topics: slices.Repeat([]kmsg.DescribeTopicPartitionsRequestTopic{{Topic: name}}, 500)},
			wide(kmsg.OffsetFetch, 7, names, 3), wide(kmsg.DescribeProducers, 0, names, 3), wide(kmsg.DescribeLogDirs, 4, names, 3),
		} {
			require.Equal(t, 3, countNumbers(l.ask(r), ".Partition", func(int64) bool { return true }), "%T", r)
		}
		require.Len(t, l.ask(&kmsg.DescribeGroupsRequest{Groups: names}).(*kmsg.DescribeGroupsResponse).Groups, 1)
	})
}
