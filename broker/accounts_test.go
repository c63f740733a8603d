package broker

import (
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

type (
	creation = kmsg.CreateACLsRequestCreation
	filter   = kmsg.DeleteACLsRequestFilter
)

func deleting(user string, change func(*filter)) *kmsg.DeleteACLsRequest {
	// The value 1 means ANY.
	f := filter{ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1, Principal: new("User:" + user)}
	change(&f)
	return &kmsg.DeleteACLsRequest{Version: 3, Filters: []filter{f}}
}

func TestACLsAreKeptAsInKafka(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		sameAsKafka(t, "testdata/acls.txt", func(admin line, _ string) (transcript string) {
			step := func(what string, r kmsg.Request) {
				codes := codesIn(admin.ask(r))
				settle()
				var left []string
				list := &kmsg.DescribeACLsRequest{
					Version:             3,
					ResourceType:        1,
					ResourcePatternType: 1,
					Operation:           1,
					PermissionType:      1,
					Principal:           new("User:shop"),
				}
				for _, r := range admin.ask(list).(*kmsg.DescribeACLsResponse).Resources {
					for _, a := range r.ACLs {
						left = append(left, fmt.Sprintf("%s %s %s %s %s", a.PermissionType,
							a.Operation, r.ResourceType, r.ResourcePatternType, r.ResourceName))
					}
				}
				slices.Sort(left)
				transcript += fmt.Sprintf("%s: %v, %d left, first %q\n", what, codes, len(left), left[:min(3, len(left))])
			}
			step("create, one without a name", &kmsg.CreateACLsRequest{Version: 3, Creations: []creation{
				allowing("shop", "read", "topic", ""), allowing("shop", "read", "topic", "or"),
				allowing("shop", "write", "topic", "or"), allowing("shop", "read", "group", "or"),
			}})
			step("delete by the empty name", deleting("shop", func(f *filter) { f.ResourceName = new(string) }))
			step("delete by another name", deleting("shop", func(f *filter) { f.ResourceName = new("orders") }))
			step("delete what applies to a topic", deleting("shop", func(f *filter) {
				f.ResourceType = kmsg.ACLResourceTypeTopic
				f.ResourceName = new("orders")
				f.ResourcePatternType = kmsg.ACLResourcePatternTypeMatch
			}))
			many := &kmsg.CreateACLsRequest{Version: 3}
			for i := range 600 {
				many.Creations = append(many.Creations, allowing("shop", "read", "topic", fmt.Sprint("t", i)))
			}
			step("create many", many)
			step("delete all", deleting("shop", func(*filter) {}))
			return transcript
		})
	})
}

func TestUsersAreKeptAsInKafka(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		sameAsKafka(t, "testdata/users.txt", func(admin line, _ string) (transcript string) {
			type alter = kmsg.AlterUserSCRAMCredentialsRequest
			step := func(what string, r kmsg.Request) {
				codes := codesIn(admin.ask(r))
				settle()
				users := []kmsg.DescribeUserSCRAMCredentialsRequestUser{{Name: "shop"}}
				a := admin.ask(&kmsg.DescribeUserSCRAMCredentialsRequest{Users: users})
				transcript += fmt.Sprintf("%s: %v, then %v", what, codes, codesIn(a))
				for _, c := range a.(*kmsg.DescribeUserSCRAMCredentialsResponse).Results[0].CredentialInfos {
					transcript += fmt.Sprintf(" mechanism %d, %d iterations", c.Mechanism, c.Iterations)
				}
				transcript += "\n"
			}
			good, weak, odd := passwordOf("shop"), passwordOf("shop"), passwordOf("shop")
			weak.Iterations, odd.Mechanism = 100, 7
			step("few iterations", &alter{Upsertions: []upsertion{weak}})
			step("unknown mechanism", &alter{Upsertions: []upsertion{odd}})
			step("no name", &alter{Upsertions: []upsertion{passwordOf("")}})
			step("twice", &alter{Upsertions: []upsertion{good, good}})
			step("set", &alter{Upsertions: []upsertion{good}})
			step("describe twice", &kmsg.DescribeUserSCRAMCredentialsRequest{Users: []kmsg.DescribeUserSCRAMCredentialsRequestUser{
				{Name: "shop"}, {Name: "shop"},
			}})
			step("remove the other", &alter{Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "shop", Mechanism: 2}}})
			step("remove", &alter{Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "shop", Mechanism: 1}}})
			return transcript
		})
	})
}

func TestAdministrationIsAudited(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startGuarded(t, objectstore.NewMemory(nil))
		dialLine(t, b.addr).addUser("ada", allowing("ada", "all", "cluster", ""),
			allowing("ada", "all", "topic", "o"), allowing("ada", "all", "group", "o"),
			allowing("ada", "all", "transactionalid", "o"))
		ada := dialAs(t, b.addr, "ada")
		ada.addUser("shop")
		orders := ada.addReadTopic("orders")
		ada.ask(&kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "orders", Count: 2}}})
		keys := []kmsg.Key{
			kmsg.CreateACLs, kmsg.DeleteACLs, kmsg.AlterConfigs, kmsg.IncrementalAlterConfigs,
			kmsg.DeleteRecords, kmsg.OffsetDelete, kmsg.DeleteGroups, kmsg.DeleteTopics,
		}
		for _, key := range keys {
			ada.ask(orders.request(key, apis[int16(key)].max))
		}
		log, err := os.ReadFile(b.log)
		require.NoError(t, err)
		for _, key := range append(keys, kmsg.CreateTopics, kmsg.CreatePartitions, kmsg.AlterUserSCRAMCredentials) {
			require.Regexp(t, "verb="+key.Name()+" .*(orders|shop).* outcome=OK user=User:ada address=127.0.0.1", string(log))
		}
		require.Contains(t, string(log), `request="user \"shop\", set [SCRAM-SHA-256], remove []"`, "and no secret")
	})
}
