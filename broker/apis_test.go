package broker

import (
	"reflect"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// apis is the table for tests that go through all requests.
var apis = newAPITable()

const (
	apiVersionsKey = 18
	frameSizeBytes = 4
)

func TestMistakesInTheTablePanic(t *testing.T) {
	valid := *apis[int16(kmsg.Heartbeat)]
	require.PanicsWithValue(t, "broker: the table has Heartbeat twice", func() { tableOf(valid, valid) })
	for want, damage := range map[string]func(*apiEntry){
		"does not say what Heartbeat needs":                   func(e *apiEntry) { e.needs = needs{} },
		"does not say how Heartbeat is forwarded":             func(e *apiEntry) { e.routing = routing{} },
		"forwards Heartbeat by the groups of another request": func(e *apiEntry) { e.routing = offsetFetchRouting },
	} {
		entry := valid
		damage(&entry)
		require.PanicsWithValue(t, "broker: the table "+want, func() { tableOf(entry) })
	}
}

// A request that names a group and is not forwarded would reach the wrong broker behind a load balancer.
func TestEveryRequestThatNamesAGroupGoesToItsCoordinator(t *testing.T) {
	exempt := []kmsg.Key{
		kmsg.AddOffsetsToTxn, kmsg.DescribeShareGroupOffsets, // they need only the control plane
		kmsg.ShareGroupHeartbeat, kmsg.ShareFetch, kmsg.ShareAcknowledge, // share consumers are rejected behind a load balancer
	}
	for key, api := range apis {
		request := reflect.TypeOf(kmsg.RequestForKey(key)).Elem()
		namesGroup := slices.ContainsFunc([]string{"Group", "Groups", "GroupID", "GroupIDs"}, func(name string) bool {
			_, has := request.FieldByName(name)
			return has
		})
		require.Equal(t, namesGroup && !slices.Contains(exempt, kmsg.Key(key)), api.routing.server == groupCoordinator, api.name)
	}
}

func TestARequestOfSeveralGroupsIsSplitAndItsResponsesAreMerged(t *testing.T) {
	ids := []string{"a", "b", "c"}
	fetched := []kmsg.OffsetFetchRequestGroup{{Group: "a"}, {Group: "b"}, {Group: "c"}}
	for _, whole := range []kmsg.Request{
		&kmsg.DescribeGroupsRequest{Groups: ids}, &kmsg.DeleteGroupsRequest{Groups: ids}, &kmsg.ConsumerGroupDescribeRequest{Groups: ids},
		&kmsg.ShareGroupDescribeRequest{GroupIDs: ids}, &kmsg.OffsetFetchRequest{Version: fetchesManyGroups, Groups: fetched},
	} {
		api := apis[whole.Key()]
		require.Equal(t, []string{"a", "c"}, api.routing.groups(api.routing.split(whole, []string{"a", "c"})), api.name)
		require.Equal(t, ids, api.routing.groups(whole), api.name)

		results := func(r kmsg.Response) reflect.Value { return reflect.ValueOf(r).Elem().FieldByName("Groups") }
		merged := whole.ResponseKind()
		part := whole.ResponseKind()
		results(merged).Set(reflect.MakeSlice(results(merged).Type(), 1, 1))
		results(part).Set(reflect.MakeSlice(results(part).Type(), 2, 2))
		api.routing.merge(merged, part)
		require.Equal(t, 3, results(merged).Len(), api.name)
	}
}
