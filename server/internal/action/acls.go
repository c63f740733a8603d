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
	change, err := s.planACLs(ctx, request.ACLs[0].Principal, acladmin.Request{Add: request.ACLs})
	if err != nil {
		return nil, err
	}
	if len(change.Add) == 0 {
		return nil, errors.New("there is nothing to change: these ACLs already exist")
	}
	counted := words.Counted(len(change.Add), "ACL")
	p := s.renderACLs(change, "Create "+counted+"?", "Created "+counted+".")
	p.Destructive = in.Permission == ops.Deny // a deny ACL can take away access
	return p, nil
}

// deleteACL plans the deletion of one ACL.
func deleteACL(ctx context.Context, s *session, acl *ops.ACL) (*plan, error) {
	change, err := s.planACLs(ctx, acl.Principal, acladmin.Request{Remove: []ops.ACL{*acl}})
	if err != nil {
		return nil, err
	}
	if len(change.Remove) == 0 {
		return nil, errors.New("this ACL does not exist; it may have been deleted meanwhile")
	}
	p := s.renderACLs(change, "Delete this ACL?", "The ACL was deleted.")
	p.Destructive = true
	return p, nil
}

func (s *session) acls() *acladmin.Planner {
	var caller acladmin.Caller
	if user := s.user; user.Kind != access.Anonymous && user.Kind != access.Owner {
		caller = acladmin.Caller{User: user.Principal(), Groups: slices.Collect(user.Groups.All())}
		caller.GroupsUnknown = user.Kind == access.ByOAuth && !user.Groups.Known()
	}
	return &acladmin.Planner{Plane: s.plane, Caller: func(context.Context) acladmin.Caller { return caller }}
}

// planACLs plans a change of one principal's ACLs.
func (s *session) planACLs(ctx context.Context, principal string, r acladmin.Request) (*acladmin.Change, error) {
	present, err := s.plane.DescribeAcls(ctx, &ops.DescribeAclsRequest{Principal: principal})
	if err != nil {
		return nil, err
	}
	r.Present = present.ACLs
	return s.acls().Plan(ctx, r)
}

// renderACLs returns a plan whose preview shows the ACLs as a table. Its result is done, followed by the names of any nodes that have not
// applied the change yet.
func (s *session) renderACLs(change *acladmin.Change, question, done string) *plan {
	p := render(&change.Review, question)
	p.Table = [][]string{{"Principal", "Permission", "Resource", "Host"}}
	for _, acl := range slices.Concat(change.Add, change.Remove) {
		resource := strings.ToLower(acl.ResourceType)
		if acl.ResourceType != ops.ResourceCluster {
			resource += " " + acladmin.Pattern(acl)
		}
		p.Table = append(p.Table, []string{acl.Principal, strings.ToLower(acl.Permission + " " + acl.Operation), resource, acl.Host})
	}
	p.facts = append(p.facts, p.Table, p.Warnings)
	p.apply = func(ctx context.Context) (string, error) {
		err := s.acls().Apply(ctx, change)
		if behind := change.Result.Behind; len(behind) > 0 {
			done += " The previous rules still apply on these nodes until they have caught up: " + strings.Join(behind, ", ") + "."
		}
		return done, err
	}
	return p
}
