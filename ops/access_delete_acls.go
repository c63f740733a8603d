package ops

import "github.com/cpnode/cpnode/store"

// DeleteAclsRequest removes up to 250 ACLs, which must match exactly. One that is missing is no error.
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
func (r *DeleteAclsRequest) Begin(Settings) Steps { return logWhole(r) }

func (r *DeleteAclsRequest) decide(tx *store.ReadTx, _ int64) (out change[*DeleteAclsResponse], err error) {
	stored, _, err := splitACLs(tx, r.ACLs)
	out.answer = &DeleteAclsResponse{accessChanged(), int64(len(stored))}
	out.write = writeACLs(stored, (*store.WriteTx).DropACL)
	return out, err
}
