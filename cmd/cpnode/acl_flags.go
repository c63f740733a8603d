package main

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/ops"
)

// aclFlags are the words of which the acl commands make ACLs, or filters for them.
type aclFlags struct {
	allow, deny, topics, groups, transactionalIDs, subjects []string
	cluster                                                 bool
	host                                                    string
}

func addACLFlags(c *cobra.Command, client *clientFlags) *aclFlags {
	f := &aclFlags{}
	c.Flags().StringSliceVar(&f.allow, "allow", nil, "operations: "+spelled(operationsOn[""]))
	c.Flags().StringSliceVar(&f.deny, "deny", nil, "operations to deny; same values as --allow")
	c.Flags().StringSliceVar(&f.topics, "topic", nil, "topics: NAME, PREFIX* or *")
	c.Flags().StringArrayVar(&f.groups, "group", nil, "consumer group: NAME, PREFIX* or *")
	c.Flags().StringArrayVar(&f.transactionalIDs, "transactional-id", nil, "transactional `id`: NAME, PREFIX* or *")
	c.Flags().StringArrayVar(&f.subjects, "subject", nil, "subject of the schema registry: NAME, PREFIX* or *")
	c.Flags().BoolVar(&f.cluster, "cluster", false, "the cluster resource")
	c.Flags().StringVar(&f.host, "host", "", "only for clients with this IP address or in this network")
	client.completeFlag(c, "topic", liveTopicNames)
	client.completeFlag(c, "group", groupNames)
	client.completeFlag(c, "transactional-id", transactionalIDs)
	return f
}

// operationsOn are those that mean something for a type of resource, and for any.
var operationsOn = map[string][]access.Operation{
	"":                          append(slices.Clone(topicOperations), access.ClusterAction, access.IdempotentWrite),
	ops.ResourceTopic:           topicOperations,
	ops.ResourceGroup:           {access.All, access.Read, access.Describe, access.Delete, access.DescribeConfigs, access.AlterConfigs},
	ops.ResourceTransactionalID: {access.All, access.Write, access.Describe},
	ops.ResourceSubject:         {access.All, access.Write, access.Describe, access.Delete, access.AlterConfigs},
	ops.ResourceCluster: {access.All, access.Create, access.Alter, access.Describe,
		access.DescribeConfigs, access.AlterConfigs, access.ClusterAction, access.IdempotentWrite},
}

var topicOperations = []access.Operation{access.All, access.Read, access.Write, access.Create,
	access.Delete, access.Alter, access.Describe, access.DescribeConfigs, access.AlterConfigs}

func spelled(operations []access.Operation) string {
	return strings.ToLower(strings.Join(texts(operations), ", "))
}

// operationOf takes ClusterAction, cluster-action and CLUSTER_ACTION alike.
func operationOf(word, resourceType string) (string, error) {
	bare := strings.NewReplacer("_", "", "-", "", " ", "")
	for _, o := range operationsOn[resourceType] {
		if strings.EqualFold(bare.Replace(word), bare.Replace(string(o))) {
			return string(o), nil
		}
	}
	return "", usagef("--allow, --deny: %q is not a valid operation on a %s: %s", word,
		cmp.Or(strings.ToLower(resourceType), "resource"), spelled(operationsOn[resourceType]))
}

// principalOf takes NAME, User:NAME or Group:NAME.
func principalOf(user string) string {
	if isGroupPrincipal(user) {
		return user
	}
	return "User:" + strings.TrimPrefix(user, "User:")
}

func isGroupPrincipal(text string) bool { return strings.HasPrefix(text, ops.GroupPrefix) }

// shortPrincipal leaves out User: where principalOf would put it back.
func shortPrincipal(principal string) string {
	if name := strings.TrimPrefix(principal, "User:"); principalOf(name) == principal {
		return name
	}
	return principal
}

// resources are filters for those that are named, or one for any.
func (f *aclFlags) resources() (all []ops.DescribeAclsRequest) {
	add := func(resourceType string, names ...string) {
		for _, name := range names {
			r := ops.DescribeAclsRequest{ResourceType: resourceType, ResourceName: name, PatternType: ops.PatternLiteral}
			if prefix, ok := strings.CutSuffix(name, "*"); ok && prefix != "" {
				r.ResourceName, r.PatternType = prefix, ops.PatternPrefixed
			}
			all = append(all, r)
		}
	}
	add(ops.ResourceTopic, f.topics...)
	add(ops.ResourceGroup, f.groups...)
	add(ops.ResourceTransactionalID, f.transactionalIDs...)
	add(ops.ResourceSubject, f.subjects...)
	if f.cluster {
		add(ops.ResourceCluster, ops.ClusterName)
	}
	if len(all) == 0 {
		return []ops.DescribeAclsRequest{{}}
	}
	return all
}

// filters has one for each operation on each resource. What was not said is left empty.
func (f *aclFlags) filters(user string) (all []ops.DescribeAclsRequest, err error) {
	for _, r := range f.resources() {
		r.Host = f.host
		if user != "" {
			r.Principal = principalOf(user)
		}
		if len(f.allow)+len(f.deny) == 0 {
			all = append(all, r)
		}
		for i, word := range slices.Concat(f.allow, f.deny) {
			r.Permission = ops.Allow
			if i >= len(f.allow) {
				r.Permission = ops.Deny
			}
			if r.Operation, err = operationOf(word, r.ResourceType); err != nil {
				return nil, err
			}
			all = append(all, r)
		}
	}
	return all, nil
}

// checkNotWidened rejects an empty value, such as an unset variable of a script, where it would match any.
func (f *aclFlags) checkNotWidened(flags *pflag.FlagSet) error {
	anyResource, anyOperation := f.resources()[0].ResourceType == "", len(f.allow)+len(f.deny) == 0
	widens := map[string]bool{
		"topic": anyResource || slices.Contains(f.topics, ""), "cluster": anyResource,
		"group": slices.Contains(f.groups, ""), "transactional-id": slices.Contains(f.transactionalIDs, ""),
		"allow": anyOperation, "deny": anyOperation, "host": f.host == "", "subject": slices.Contains(f.subjects, ""),
	}
	for _, name := range slices.Sorted(maps.Keys(widens)) {
		if widens[name] && flags.Changed(name) {
			return usagef("--%s: is empty, and would match any ACL; give it a value, or leave the flag out", name)
		}
	}
	return nil
}

// whole are the ACLs, of which all but the host must have been said.
func (f *aclFlags) whole(user string) ([]ops.ACL, error) {
	filters, err := f.filters(user)
	var acls []ops.ACL
	for _, r := range filters {
		if r.ResourceType == "" || r.Operation == "" {
			return nil, usagef("specify --allow or --deny, and --topic, --group, --transactional-id, --subject or --cluster")
		}
		r.Host = cmp.Or(r.Host, ops.Wildcard)
		acls = append(acls, ops.ACL(r))
	}
	return acls, err
}
