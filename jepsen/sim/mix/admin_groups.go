package mix

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
	"github.com/cpnode/cpnode/test/framework/must"
)

func (a *actor) configureGroup(ctx context.Context, name string) {
	change := kmsg.NewPtrIncrementalAlterConfigsRequest()
	change.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: name,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: groupconfig.ShareDeliveryLimit.Name, Value: new("3")}},
	}}
	must.Do(kerr.ErrorForCode(must.Get(change.RequestWith(ctx, a.anyBroker())).Resources[0].ErrorCode))
	describe := kmsg.NewPtrDescribeConfigsRequest()
	describe.IncludeSynonyms = true
	describe.Resources = []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: name, ConfigNames: []string{groupconfig.ShareDeliveryLimit.Name}},
	}
	eventually(ctx, func() {
		configs := must.Get(describe.RequestWith(ctx, a.anyBroker())).Resources[0].Configs
		must.Hold(len(configs) == 1 && *configs[0].Value == "3", "group %s has the configs %+v", name, configs)
	})
}

// describeGroups describes those of the other clients. No partition may have two members in a stable group.
func (a *actor) describeGroups(ctx context.Context, _ string) {
	ofType := func(groupType string) []string {
		return must.Get(a.admin.ListGroupsByType(ctx, []string{groupType})).Groups()
	}
	owners := map[string]string{}
	own := func(group, state, member string, assigned kadm.TopicsSet) {
		assigned.Each(func(topic string, partition int32) {
			name := fmt.Sprint(topic, "/", partition, " in group ", group)
			if other := owners[name]; other != "" && state == "Stable" {
				a.observer.Fail("a partition is described with two members: %s has %s and %s", name, other, member)
			}
			owners[name] = member
		})
	}
	if names := ofType("consumer"); len(names) > 0 {
		for _, g := range must.Get(a.admin.DescribeConsumerGroups(ctx, names...)) {
			for _, m := range g.Members {
				own(g.Group, g.State, m.MemberID, m.Assignment)
			}
		}
	}
	if names := ofType("classic"); len(names) > 0 {
		must.Do(must.Get(a.admin.DescribeGroups(ctx, names...)).Error())
		must.Do(a.admin.FetchManyOffsets(ctx, names...).Error())
	}
	if names := ofType("share"); len(names) > 0 {
		must.Do(must.Get(a.admin.DescribeShareGroups(ctx, names...)).Error())
		must.Get(a.admin.DescribeShareGroupOffsets(ctx, names...))
	}
}

// deleteGroup demands that a group's offsets go with it.
func (a *actor) deleteGroup(ctx context.Context, name string) {
	var offsets kadm.Offsets
	offsets.AddOffset(a.shared[0].Name, 0, 1, -1)
	must.Do(a.admin.CommitAllOffsets(ctx, name, offsets))
	_, isListed := must.Get(a.admin.ListGroups(ctx, "Empty"))[name]
	must.Hold(isListed, "group %s is not listed", name)
	must.Get(a.admin.DeleteGroup(ctx, name))
	left, _ := a.admin.FetchOffsets(ctx, name) // a group that does not exist may be an error
	must.Hold(len(left) == 0, "the deleted group %s has the offsets %v", name, left)
}

func (a *actor) resetShareGroup(ctx context.Context, name string) {
	topic := a.witness.Name
	var offsets kadm.Offsets
	offsets.AddOffset(topic, 0, 0, -1)
	must.Do(must.Get(a.admin.AlterShareGroupOffsets(ctx, name, offsets)).Error())
	starts := func() int { return len(must.Get(a.admin.DescribeShareGroupOffsets(ctx, name))[name].Offsets[topic]) }
	must.Hold(starts() == 1, "share group %s has no start offset", name)
	must.Do(must.Get(a.admin.DeleteShareGroupOffsets(ctx, name, topic)).Error())
	must.Hold(starts() == 0, "share group %s keeps a deleted start offset", name)
	must.Get(a.admin.DeleteGroup(ctx, name))
}
