package ops

import (
	"slices"

	"github.com/cpnode/cpnode/store"
)

// CreateAclsRequest adds up to 250 ACLs atomically. One that exists is no error.
type CreateAclsRequest struct {
	ACLs []ACL `json:"acls"`
}

// CreateAclsResponse is POLICY_VIOLATION where there would be too many.
type CreateAclsResponse struct {
	AccessChange
	Created int64 `json:"created"`
}

// Validate refuses an ACL that could never apply.
func (r *CreateAclsRequest) Validate(Limits) error { return checkACLs(r.ACLs) }

// Begin logs one entry at most.
func (r *CreateAclsRequest) Begin(Settings) Steps {
	if slices.ContainsFunc(r.ACLs, func(a ACL) bool { return a.ResourceType == ResourceSubject }) {
		return gate(logWhole(r), SubjectACLsLevel, "acls: the resource type "+ResourceSubject)
	}
	return logWhole(r)
}

func (r *CreateAclsRequest) decide(tx *store.ReadTx, _ int64) (out change[*CreateAclsResponse], err error) {
	all, err := tx.Access()
	if err != nil {
		return out, err
	}
	_, missing, err := splitACLs(tx, r.ACLs)
	if all.ACLs+int64(len(missing)) > maxACLs {
		out.answer = &CreateAclsResponse{accessRefused(PolicyViolation, "the limit of %d ACLs is reached: delete some, or use "+
			"prefixed patterns", maxACLs), 0}
		return out, err
	}
	out.answer = &CreateAclsResponse{accessChanged(), int64(len(missing))}
	out.write = writeACLs(missing, (*store.WriteTx).AddACL)
	return out, err
}
