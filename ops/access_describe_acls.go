package ops

import "github.com/cpnode/cpnode/store"

// DescribeAclsRequest returns the ACLs that match every specified field. `"pattern_type": "MATCH"` returns those that apply
// to a name.
type DescribeAclsRequest struct {
	ResourceType string `json:"resource_type" default:""`
	ResourceName string `json:"resource_name" default:""`
	PatternType  string `json:"pattern_type" default:"" doc:"MATCH: all ACLs that apply to resource_name, including prefixed and wildcard patterns."`
	Principal    string `json:"principal" default:""`
	Host         string `json:"host" default:""`
	Operation    string `json:"operation" default:""`
	Permission   string `json:"permission" default:""`
}

// DescribeAclsResponse has the ACLs of one resource next to each other.
type DescribeAclsResponse struct {
	ACLs []ACL `json:"acls"`
}

// Validate has nothing to check.
func (*DescribeAclsRequest) Validate(Limits) error { return nil }

// Query is one scan, of maxACLs rows at most.
func (r *DescribeAclsRequest) Query(tx *store.ReadTx, _ Limits) (any, error) {
	answer := &DescribeAclsResponse{ACLs: []ACL{}}
	return answer, tx.ACLs(func(row store.ACL) {
		if r.Matches(ACL(row)) {
			answer.ACLs = append(answer.ACLs, ACL(row))
		}
	})
}

// Matches says whether the request finds an ACL.
func (r *DescribeAclsRequest) Matches(a ACL) bool {
	is := func(wanted, value string) bool { return wanted == "" || wanted == value }
	resource := is(r.PatternType, a.PatternType) && is(r.ResourceName, a.ResourceName)
	if r.PatternType == PatternMatch {
		resource = r.ResourceName == "" || a.Covers(r.ResourceName)
	}
	return resource && is(r.ResourceType, a.ResourceType) && is(r.Principal, a.Principal) && is(r.Host, a.Host) &&
		is(r.Operation, a.Operation) && is(r.Permission, a.Permission)
}
