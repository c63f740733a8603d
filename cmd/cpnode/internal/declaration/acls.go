package declaration

import (
	"errors"

	"github.com/cpnode/cpnode/admin/acladmin"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/permission"
	"github.com/cpnode/cpnode/ops"
)

// ACL is an item of the section acls. It stands for an ACL for each operation on each resource.
type ACL struct {
	User             string    `yaml:"user"`
	Allow            []string  `yaml:"allow"`
	Deny             []string  `yaml:"deny"`
	Topics           []string  `yaml:"topics"`
	Groups           []string  `yaml:"groups"`
	TransactionalIDs []string  `yaml:"transactional_ids"`
	Subjects         []string  `yaml:"subjects"`
	Cluster          bool      `yaml:"cluster"`
	Host             string    `yaml:"host"`
	ACLs             []ops.ACL `yaml:"-"` // what the item stands for
}

// Resolve validates the item, and sets ACLs.
func (a *ACL) Resolve() (err error) {
	hasResource := a.Cluster || len(a.Topics)+len(a.Groups)+len(a.TransactionalIDs)+len(a.Subjects) > 0
	if a.User == "" || len(a.Allow)+len(a.Deny) == 0 || !hasResource {
		return errors.New("needs user; allow or deny; and topics, groups, transactional_ids, subjects or cluster")
	}
	words := permission.Flags{
		Allow: a.Allow, Deny: a.Deny, Topics: a.Topics, Groups: a.Groups,
		TransactionalIDs: a.TransactionalIDs, Subjects: a.Subjects, Cluster: a.Cluster, Host: a.Host, FromFile: true,
	}
	if a.ACLs, err = words.Whole(a.User); err != nil {
		return err
	}
	return acladmin.Validate(a.ACLs, "user")
}
