package ops

import "github.com/cpnode/cpnode/store"

// DeleteAclsRequest removes exactly these ACLs, which describe-acls finds. One that is missing is no error.
type DeleteAclsRequest struct {
	ACLs []ACL `json:"acls"`
}

// DeleteAclsResponse counts those that were there.
type DeleteAclsResponse struct {
	AccessChange
	Deleted int64 `json:"deleted"`
}

// Validate refuses an ACL that cannot exist.
func (r *DeleteAclsRequest) Validate(Limits) error { return checkACLs(r.ACLs) }

// Begin logs one entry at most.
func (r *DeleteAclsRequest) Begin(Settings) Steps {
	return &once[*DeleteAclsResponse]{command: &deleteAcls{*r}}
}

// deleteAcls is the logged command.
type deleteAcls struct{ request DeleteAclsRequest }

func (*deleteAcls) Op() string { return "delete-acls" }

func (c *deleteAcls) fields() []any { return membersOf(&c.request) }

// Apply removes those that are there.
func (c *deleteAcls) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	return applyDecided(c, tx, nowMs)
}

func (c *deleteAcls) decide(tx *store.ReadTx, _ int64) (out change[*DeleteAclsResponse], err error) {
	stored, _, err := splitACLs(tx, c.request.ACLs)
	out.answer = &DeleteAclsResponse{accessChanged(), int64(len(stored))}
	out.write = writeACLs(stored, (*store.WriteTx).DropACL)
	return out, err
}
