package action

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/admin/acladmin"
	"github.com/cpnode/cpnode/internal/base/words"
	"github.com/cpnode/cpnode/ops"
)

// newACLs is the input of create-acls, and describes one ACL per operation.
type newACLs struct {
	// Principal is NAME, User:NAME or Group:NAME.
	Principal    string             `json:"principal"`
	Permission   string             `json:"permission"`
	Operations   []access.Operation `json:"operations"`
	ResourceType string             `json:"resource_type"`
	// Resource is NAME, PREFIX* or *, and is ignored for the cluster.
	Resource string `json:"resource"`
	// Host is empty for all hosts.
	Host string `json:"host"`
}

// request validates the input, and converts the input to a request with one ACL for each distinct operation.
func (in *newACLs) request() (*ops.CreateAclsRequest, error) {
	allowed := acladmin.OperationsOn[in.ResourceType]
	switch {
	case in.Principal == "":
		return nil, errors.New("principal: is required")
	case in.ResourceType == "" || allowed == nil:
		return nil, fmt.Errorf("resource_type: %.100q is not a type of resource", in.ResourceType)
	case len(in.Operations) == 0:
		return nil, errors.New("operations: choose at least one")
	}
	acl := ops.ACL{
		Principal: acladmin.PrincipalOf(in.Principal), Permission: in.Permission, ResourceType: in.ResourceType,
		Host: cmp.Or(in.Host, ops.Wildcard),
	}
	resource := in.Resource
	if in.ResourceType == ops.ResourceCluster {
		resource = ops.ClusterName
	}
	acl.ResourceName, acl.PatternType = acladmin.ParsePattern(resource)
	request := &ops.CreateAclsRequest{}
	for _, operation := range slices.Compact(slices.Sorted(slices.Values(in.Operations))) {
		if !slices.Contains(allowed, operation) {
			return nil, fmt.Errorf("operations: %.100q does not apply to a %s", operation, strings.ToLower(in.ResourceType))
		}
		acl.Operation = string(operation)
		request.ACLs = append(request.ACLs, acl)
	}
	return request, acladmin.Validate(request.ACLs, "principal")
}

// createACLs plans the creation of each requested ACL that does not exist yet, with warnings about likely mistakes.
func createACLs(ctx context.Context, s *session, in *newACLs) (*plan, error) {
	request, err := in.request()
	if err != nil {
		return nil, err
	}
	present, err := s.plane.DescribeAcls(ctx, &ops.DescribeAclsRequest{Principal: request.ACLs[0].Principal})
	if err != nil {
		return nil, err
	}
	acls := slices.DeleteFunc(request.ACLs, func(acl ops.ACL) bool { return slices.Contains(present.ACLs, acl) })
	if len(acls) == 0 {
		return nil, errors.New("there is nothing to change: these ACLs already exist")
	}
	ofPatterns, err := acladmin.CheckPatterns(acls, func(ops.ACL) bool { return true })
	if err != nil {
		return nil, err
	}
	ofUsers, err := acladmin.UnknownUserWarnings(ctx, s.plane, acladmin.UsersOf(acls), nil)
	if err != nil {
		return nil, err
	}
	p := previewACLs(acls, slices.Concat(ofPatterns, ofUsers, s.lockoutWarnings(ctx, acls, ops.Deny),
		acladmin.DeniedAdministratorWarnings(ctx, s.plane, acls, nil), acladmin.AccessOffWarnings(ctx, s.plane, acls)))
	p.Question = "Create " + words.Counted(len(acls), "ACL") + "?"
	// A deny ACL can take away access.
	p.Destructive = in.Permission == ops.Deny
	p.apply = func(ctx context.Context) (string, error) {
		response, err := s.plane.CreateAcls(ctx, &ops.CreateAclsRequest{ACLs: acls})
		if err != nil {
			return "", err
		}
		return describeAccessChange(response.Change(), "Created "+words.Counted(response.Created, "ACL")+".")
	}
	return p, nil
}

// deleteACL plans the deletion of one ACL, with a warning if the caller or a broker may lose access.
func deleteACL(ctx context.Context, s *session, acl *ops.ACL) (*plan, error) {
	present, err := s.plane.DescribeAcls(ctx, &ops.DescribeAclsRequest{Principal: acl.Principal})
	if err != nil {
		return nil, err
	}
	if !slices.Contains(present.ACLs, *acl) {
		return nil, errors.New("this ACL does not exist; it may have been deleted meanwhile")
	}
	acls := []ops.ACL{*acl}
	warnings := s.lockoutWarnings(ctx, acls, ops.Allow)
	if acladmin.NeededByBrokers(*acl) {
		warnings = append(warnings, acladmin.BrokerLoginWarnings(ctx, s.plane, acl.Principal)...)
	}
	p := previewACLs(acls, warnings)
	p.Question = "Delete this ACL?"
	p.Destructive = true
	p.apply = func(ctx context.Context) (string, error) {
		response, err := s.plane.DeleteAcls(ctx, &ops.DeleteAclsRequest{ACLs: acls})
		if err != nil {
			return "", err
		}
		return describeAccessChange(response.Change(), "The ACL was deleted.")
	}
	return p, nil
}

// lockoutWarnings warns if a change could remove the caller's own permission to manage ACLs. permission selects the dangerous ACLs: Allow
// when acls are about to be deleted, and Deny when acls are about to be created. An administrator gets no warning.
func (s *session) lockoutWarnings(ctx context.Context, acls []ops.ACL, permission string) []string {
	caller := s.user.Principal()
	affectsCaller := func(acl ops.ACL) bool {
		// The groups in an OAuth token are not compared, so an ACL for any group counts.
		namesCaller := acl.Principal == caller || acl.Principal == acladmin.PrincipalOf(ops.Wildcard) ||
			(acl.NamesGroup() && s.user.Kind == access.ByOAuth)
		return namesCaller && acl.Permission == permission && acladmin.GovernsACLs(acl)
	}
	if !slices.ContainsFunc(acls, affectsCaller) || acladmin.IsAdministrator(ctx, s.plane, caller) {
		return nil
	}
	return []string{acladmin.LockoutWarning("this page", caller)}
}

// previewACLs returns a plan whose preview shows the ACLs as a table, with the warnings. The caller adds the question and apply.
func previewACLs(acls []ops.ACL, warnings []string) *plan {
	p := &plan{facts: []any{acls, warnings}}
	p.Warnings = warnings
	p.Table = [][]string{{"Principal", "Permission", "Resource", "Host"}}
	for _, acl := range acls {
		resource := strings.ToLower(acl.ResourceType)
		if acl.ResourceType != ops.ResourceCluster {
			resource += " " + acladmin.Pattern(acl)
		}
		p.Table = append(p.Table, []string{acl.Principal, strings.ToLower(acl.Permission + " " + acl.Operation), resource, acl.Host})
	}
	return p
}

// describeAccessChange returns the error of a rejected ACL change. Otherwise the result is the success message done, followed by the names
// of any nodes that have not applied the change yet.
func describeAccessChange(change *ops.AccessChange, done string) (string, error) {
	if change.Error != ops.None {
		return "", errors.New(change.Message)
	}
	if len(change.Behind) > 0 {
		done += " The previous rules still apply on these nodes until they have caught up: " + strings.Join(change.Behind, ", ") + "."
	}
	return done, nil
}
