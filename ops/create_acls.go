package ops

import "github.com/cpnode/cpnode/store"

// CreateAclsRequest adds ACLs, all or none. One that exists is no error.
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
	return &once[*CreateAclsResponse]{command: &createAcls{*r}}
}

// createAcls is the logged command.
type createAcls struct{ request CreateAclsRequest }

func (*createAcls) Op() string { return "create-acls" }

func (c *createAcls) fields() []any { return membersOf(&c.request) }

// Apply writes those that are new.
func (c *createAcls) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	return applyDecided(c, tx, nowMs)
}

func (c *createAcls) decide(tx *store.ReadTx, _ int64) (out change[*CreateAclsResponse], err error) {
	all, err := tx.Access()
	if err != nil {
		return out, err
	}
	_, missing, err := splitACLs(tx, c.request.ACLs)
	if all.ACLs+int64(len(missing)) > maxACLs {
		out.answer = &CreateAclsResponse{accessRefused(PolicyViolation, "there may be %d ACLs at most: delete some, or use prefixes", maxACLs), 0}
		return out, err
	}
	out.answer = &CreateAclsResponse{accessChanged(), int64(len(missing))}
	out.write = writeACLs(missing, (*store.WriteTx).AddACL)
	return out, err
}
