package main

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/topicadmin"
	"github.com/cpnode/cpnode/ops"
)

// completionPatience is how long a shell stands still after Tab.
var completionPatience = time.Second

// nameSource lists at least the names that begin with prefix. It reads stale, so it needs no leader.
type nameSource func(ctx context.Context, client *api.Client, prefix string) ([]string, error)

// firstArguments says what the first argument of a verb names.
var firstArguments = map[string]nameSource{
	"topic describe": liveTopicNames, "topic alter": liveTopicNames, "topic delete": liveTopicNames,
	"topic delete-records": liveTopicNames, "topic undelete": trashedTopicNames, "topic compact": unmarkedTopicNames,
	"switch begin": liveTopicNames, "switch status": liveTopicNames, "switch override": liveTopicNames,
	"migrate status": migratingTopicNames, "migrate verify": migratingTopicNames, "migrate switch": migratingTopicNames,
	"migrate revert": migratingTopicNames, "migrate finish": migratingTopicNames, "migrate revert-group": groupNames,
	"txn describe": transactionalIDs, "txn abort": transactionalIDs,
	"cluster remove": nodeNames, "cluster transfer": nodeNames,
	"user password": userNames, "user role": userNames, "user delete": userNames,
	"token create": userNames, "token revoke": userNames,
	"acl add": userNames, "acl list": userNames, "acl delete": userNames,
	"quota list": userNames, "quota set": userNames, "quota delete": userNames,
}

// plainName is what is offered. Clients choose the names of groups, and a shell or terminal would act on some characters.
var plainName = regexp.MustCompile(`^[\pL\pN_.][\pL\pN_.@:/+=-]*$`)

func (f *clientFlags) completeArgument(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
	if strings.Contains(cmd.Use, "FILE") {
		return nil, cobra.ShellCompDirectiveDefault
	}
	source := firstArguments[strings.TrimPrefix(cmd.CommandPath(), "cpnode ")]
	if source == nil || len(args) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	return f.offer(cmd, source, prefix), cobra.ShellCompDirectiveNoFileComp
}

func (f *clientFlags) completeFlag(c *cobra.Command, flag string, source nameSource) {
	completeFlagWith(c, flag, func(cmd *cobra.Command, _ []string, prefix string) ([]string, cobra.ShellCompDirective) {
		return f.offer(cmd, source, prefix), cobra.ShellCompDirectiveNoFileComp
	})
}

func completeWords(c *cobra.Command, flag string, words ...string) {
	completeFlagWith(c, flag, cobra.FixedCompletions(words, cobra.ShellCompDirectiveNoFileComp))
}

// completeFlagWith panics if the command has no such flag.
func completeFlagWith(c *cobra.Command, flag string, complete cobra.CompletionFunc) {
	if err := c.RegisterFlagCompletionFunc(flag, complete); err != nil {
		panic(err)
	}
}

// offer has no names where anything fails: the command itself will say why.
func (f *clientFlags) offer(cmd *cobra.Command, source nameSource, prefix string) []string {
	cmd.SetIn(strings.NewReader("")) // without a terminal, no password is asked for
	client, err := f.connect(completionPatience)
	if err != nil {
		return nil
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(cmd.Context(), completionPatience)
	defer cancel()
	names, err := source(ctx, client, prefix)
	if err != nil {
		return nil
	}
	return offerable(names, prefix)
}

func offerable(names []string, prefix string) []string {
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, prefix) || !plainName.MatchString(name) })
	slices.Sort(names)
	return slices.Compact(names)
}

var (
	liveTopicNames     = topicNamesWithout(func(t ops.TopicInfo) bool { return t.DeletedAt >= 0 })
	trashedTopicNames  = topicNamesWithout(func(t ops.TopicInfo) bool { return t.PurgeAt == 0 })
	unmarkedTopicNames = topicNamesWithout(func(t ops.TopicInfo) bool { return !mayBeMarked(&t) })
)

func topicNamesWithout(unwanted func(ops.TopicInfo) bool) nameSource {
	return func(ctx context.Context, client *api.Client, _ string) ([]string, error) {
		all, _, err := topicadmin.ListVisible(ctx, client, api.Stale())
		if err != nil {
			return nil, err
		}
		return nameEach(slices.DeleteFunc(all.Topics, unwanted), func(t ops.TopicInfo) string { return t.TopicName }), nil
	}
}

func groupNames(ctx context.Context, client *api.Client, prefix string) ([]string, error) {
	// The list is sorted, and leaves out the name that it begins after: that must not be the prefix itself.
	letters := []rune(prefix)
	r := &ops.ListGroupsRequest{After: string(letters[:max(len(letters)-1, 0)]), BrokerID: -1, Limit: pageRows}
	var names []string
	for r.After < prefix || strings.HasPrefix(r.After, prefix) {
		page, err := client.ListGroups(ctx, r, api.Stale())
		if err != nil {
			return nil, err
		}
		names = append(names, nameEach(page.Groups, func(g ops.GroupInfo) string { return g.GroupID })...)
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
	return nameEach(status.Members, func(m api.MemberStatus) string { return m.NodeID }), nil
}

func userNames(ctx context.Context, client *api.Client, _ string) ([]string, error) {
	all, err := client.ListUsers(ctx, &ops.ListUsersRequest{}, api.Stale())
	if err != nil {
		return nil, err
	}
	return nameEach(all.Users, func(u ops.UserInfo) string { return u.Name }), nil
}

func nameEach[T any](items []T, name func(T) string) []string { return mapEach(items, name) }

func mapEach[T, U any](items []T, convert func(T) U) []U {
	converted := make([]U, len(items))
	for i, item := range items {
		converted[i] = convert(item)
	}
	return converted
}
