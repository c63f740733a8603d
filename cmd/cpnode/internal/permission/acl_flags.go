package permission

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/admin/acladmin"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/lists"
	"github.com/cpnode/cpnode/ops"
)

// Flags are the words of which the acl commands make ACLs, or filters for them.
type Flags struct {
	Allow, Deny, Topics, Groups, TransactionalIDs, Subjects []string
	Cluster                                                 bool
	Host                                                    string

	// FromFile makes errors name the keys of a YAML file instead of flags.
	FromFile bool
}

// Spelled lists operations as the flags take them.
func Spelled(operations []access.Operation) string {
	return strings.ToLower(strings.Join(lists.Strings(operations), ", "))
}

var withoutSeparators = strings.NewReplacer("_", "", "-", "", " ", "")

// OperationOf takes ClusterAction, cluster-action and CLUSTER_ACTION alike.
func OperationOf(word, resourceType string) (string, error) {
	for _, o := range acladmin.OperationsOn[resourceType] {
		if strings.EqualFold(withoutSeparators.Replace(word), withoutSeparators.Replace(string(o))) {
			return string(o), nil
		}
	}
	return "", fmt.Errorf("%q is not a valid operation on a %s: %s", word,
		cmp.Or(strings.ToLower(resourceType), "resource"), Spelled(acladmin.OperationsOn[resourceType]))
}

// PrincipalOf takes NAME, User:NAME or Group:NAME.
func PrincipalOf(user string) string { return acladmin.PrincipalOf(user) }

// IsGroupPrincipal reports whether a principal names a group of the OAuth provider.
func IsGroupPrincipal(text string) bool { return strings.HasPrefix(text, ops.GroupPrefix) }

// ShortPrincipal leaves out User: where PrincipalOf would put it back.
func ShortPrincipal(principal string) string {
	if name := strings.TrimPrefix(principal, "User:"); PrincipalOf(name) == principal {
		return name
	}
	return principal
}

// resources are filters for those that are named, or one for any.
func (f *Flags) resources() (all []ops.DescribeAclsRequest) {
	add := func(resourceType string, names ...string) {
		for _, name := range names {
			r := ops.DescribeAclsRequest{ResourceType: resourceType}
			r.ResourceName, r.PatternType = acladmin.ParsePattern(name)
			all = append(all, r)
		}
	}
	add(ops.ResourceTopic, f.Topics...)
	add(ops.ResourceGroup, f.Groups...)
	add(ops.ResourceTransactionalID, f.TransactionalIDs...)
	add(ops.ResourceSubject, f.Subjects...)
	if f.Cluster {
		add(ops.ResourceCluster, ops.ClusterName)
	}
	if len(all) == 0 {
		return []ops.DescribeAclsRequest{{}}
	}
	return all
}

// Filters has one for each operation on each resource. What was not said is left empty.
func (f *Flags) Filters(user string) (all []ops.DescribeAclsRequest, err error) {
	for _, r := range f.resources() {
		r.Host = f.Host
		if user != "" {
			r.Principal = PrincipalOf(user)
		}
		if len(f.Allow)+len(f.Deny) == 0 {
			all = append(all, r)
		}
		for i, word := range slices.Concat(f.Allow, f.Deny) {
			r.Permission = ops.Allow
			if i >= len(f.Allow) {
				r.Permission = ops.Deny
			}
			if r.Operation, err = OperationOf(word, r.ResourceType); err != nil {
				name := strings.ToLower(r.Permission)
				if !f.FromFile {
					name = "--" + name
				}
				return nil, cli.Usagef("%s: %w", name, err)
			}
			all = append(all, r)
		}
	}
	return all, nil
}

// CheckNotWidened rejects an empty value, such as an unset variable of a script, where it would match any.
func (f *Flags) CheckNotWidened(flags *pflag.FlagSet) error {
	anyResource, anyOperation := f.resources()[0].ResourceType == "", len(f.Allow)+len(f.Deny) == 0
	widens := map[string]bool{
		"topic": anyResource || slices.Contains(f.Topics, ""), "cluster": anyResource,
		"group": slices.Contains(f.Groups, ""), "transactional-id": slices.Contains(f.TransactionalIDs, ""),
		"allow": anyOperation, "deny": anyOperation, "host": f.Host == "", "subject": slices.Contains(f.Subjects, ""),
	}
	for _, name := range slices.Sorted(maps.Keys(widens)) {
		if widens[name] && flags.Changed(name) {
			return cli.Usagef("--%s: is empty, and would match any ACL; give it a value, or omit the flag", name)
		}
	}
	return nil
}

// Whole are the ACLs, of which all but the host must have been said.
func (f *Flags) Whole(user string) ([]ops.ACL, error) {
	filters, err := f.Filters(user)
	var acls []ops.ACL
	for _, r := range filters {
		if r.ResourceType == "" || r.Operation == "" {
			return nil, cli.Usagef("specify --allow or --deny, and --topic, --group, --transactional-id, --subject or --cluster")
		}
		r.Host = cmp.Or(r.Host, ops.Wildcard)
		acls = append(acls, ops.ACL(r))
	}
	return acls, err
}
