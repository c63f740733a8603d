package ops

import (
	"github.com/cpnode/cpnode/store"
)

// CreateAclsRequest adds up to 250 ACLs atomically. Adding an existing ACL is not an error.
type CreateAclsRequest struct {
	ACLs []ACL `json:"acls"`
}

// CreateAclsResponse has the number of new ACLs, or the error POLICY_VIOLATION if there would be too many.
type CreateAclsResponse struct {
	AccessChange
	Created int64 `json:"created"`
}

// Validate rejects an ACL that could never match.
func (r *CreateAclsRequest) Validate(Limits) error { return checkACLs(r.ACLs) }

// Begin returns steps that log one entry, or none if nothing would change.
func (r *CreateAclsRequest) Begin(Settings) Steps { return stepsForRequest(r) }

// decide adds the ACLs that are not stored yet, or none if they would exceed the limit.
func (r *CreateAclsRequest) decide(tx *store.ReadTx, _ int64) (out decision[*CreateAclsResponse], err error) {
	all, err := tx.Access()
	if err != nil {
		return out, err
	}
	_, missing, err := splitACLs(tx, r.ACLs)
	if all.ACLs+int64(len(missing)) > maxACLs {
		out.result = &CreateAclsResponse{accessRejected(PolicyViolation, "the limit of %d ACLs is reached: delete some, or use "+
			"prefixed patterns", maxACLs), 0}
		return out, err
	}
	out.result = &CreateAclsResponse{accessChanged(), int64(len(missing))}
	if add := writeACLs(missing, (*store.WriteTx).AddACL); add != nil {
		out.write = func(tx *store.WriteTx) error {
			if err := regrantDeletedUsers(tx, missing); err != nil {
				return err
			}
			return add(tx)
		}
	}
	return out, err
}
