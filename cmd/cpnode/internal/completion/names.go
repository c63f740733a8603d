// Package completion lists the names that a shell offers after Tab: topics, groups, transactions, users and nodes.
package completion

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/admin/topicadmin"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/listing"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/lists"
	"github.com/cpnode/cpnode/ops"
)

// Patience is how long a shell stands still after Tab.
var Patience = time.Second

// Source lists at least the names that begin with prefix. It reads stale, so it needs no leader.
type Source func(ctx context.Context, client *api.Client, prefix string) ([]string, error)

// FirstArguments says what the first argument of a verb names.
var FirstArguments = map[string]Source{
	"topic describe": LiveTopics, "topic alter": LiveTopics, "topic delete": LiveTopics,
	"topic delete-records": LiveTopics, "topic undelete": trashedTopicNames, "topic compact": unmarkedTopicNames,
	"switch begin": LiveTopics, "switch status": LiveTopics, "switch override": LiveTopics,
	"migrate status": migratingTopicNames, "migrate verify": migratingTopicNames, "migrate switch": migratingTopicNames,
	"migrate revert": migratingTopicNames, "migrate finish": migratingTopicNames, "migrate revert-group": Groups,
	"txn describe": TransactionalIDs, "txn abort": TransactionalIDs,
	"cluster remove": nodeNames, "cluster transfer": nodeNames,
	"user password": userNames, "user role": userNames, "user delete": userNames,
	"token create": userNames, "token revoke": userNames,
	"acl add": userNames, "acl list": userNames, "acl delete": userNames,
	"quota list": userNames, "quota set": userNames, "quota delete": userNames,
}

// plainName is what is offered. Clients choose the names of groups, and a shell or terminal would act on some characters.
var plainName = regexp.MustCompile(`^[\pL\pN_.][\pL\pN_.@:/+=-]*$`)

// Offerable returns the names that begin with prefix and are safe in a shell, sorted. It reorders its argument.
func Offerable(names []string, prefix string) []string {
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, prefix) || !plainName.MatchString(name) })
	slices.Sort(names)
	return slices.Compact(names)
}

// The sources of topic names.
var (
	// LiveTopics leaves out the topics that were deleted.
	LiveTopics         = topicNamesWithout(func(t ops.TopicInfo) bool { return t.DeletedAt >= 0 })
	trashedTopicNames  = topicNamesWithout(func(t ops.TopicInfo) bool { return t.PurgeAt == 0 })
	unmarkedTopicNames = topicNamesWithout(func(t ops.TopicInfo) bool { return !topicadmin.MayBeMarked(&t) })
)

// topicNamesWithout is the source of the topics that the caller can see, except the unwanted ones.
func topicNamesWithout(unwanted func(ops.TopicInfo) bool) Source {
	return func(ctx context.Context, client *api.Client, _ string) ([]string, error) {
		all, err := topicadmin.ListVisible(ctx, client, api.Stale())
		if err != nil {
			return nil, err
		}
		return lists.Map(slices.DeleteFunc(all.Topics, unwanted), func(t ops.TopicInfo) string { return t.TopicName }), nil
	}
}

// Groups is the Source of consumer groups.
func Groups(ctx context.Context, client *api.Client, prefix string) ([]string, error) {
	// The list is sorted, and leaves out the name that it begins after: that must not be the prefix itself.
	letters := []rune(prefix)
	r := &ops.ListGroupsRequest{After: string(letters[:max(len(letters)-1, 0)]), BrokerID: -1, Limit: listing.PageRows}
	var names []string
	for r.After < prefix || strings.HasPrefix(r.After, prefix) {
		page, err := client.ListGroups(ctx, r, api.Stale())
		if err != nil {
			return nil, err
		}
		names = append(names, lists.Map(page.Groups, func(g ops.GroupInfo) string { return g.GroupID })...)
		if !page.More {
			break
		}
		r.After = names[len(names)-1]
	}
	return names, nil
}

func nodeNames(ctx context.Context, client *api.Client, _ string) ([]string, error) {
	status, err := client.ClusterStatus(ctx, &api.ClusterStatusRequest{}, api.Stale())
	if err != nil {
		return nil, err
	}
	return lists.Map(status.Members, func(m api.MemberStatus) string { return m.NodeID }), nil
}

func userNames(ctx context.Context, client *api.Client, _ string) ([]string, error) {
	all, err := client.ListUsers(ctx, &ops.ListUsersRequest{}, api.Stale())
	if err != nil {
		return nil, err
	}
	return lists.Map(all.Users, func(u ops.UserInfo) string { return u.Name }), nil
}

var migratingTopicNames = topicNamesWithout(func(t ops.TopicInfo) bool { return t.DeletedAt >= 0 || !t.Migration.Active() })

// TransactionalIDs is the Source of transactional ids. It reads one page.
func TransactionalIDs(ctx context.Context, client *api.Client, prefix string) (ids []string, err error) {
	page, err := client.ListTransactions(ctx, &ops.ListTransactionsRequest{After: prefix, Limit: 1000}, api.Stale())
	for i := 0; err == nil && i < len(page.Transactions) && strings.HasPrefix(page.Transactions[i].TransactionalID, prefix); i++ {
		ids = append(ids, page.Transactions[i].TransactionalID)
	}
	return ids, err
}
