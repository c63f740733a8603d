package permission

import (
	"context"

	"github.com/cpnode/cpnode/admin/acladmin"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/ops"
)

// CheckPatterns prints the warnings of acladmin.CheckPatterns, and returns its error.
func CheckPatterns(s *connection.Session, acls []ops.ACL, isNew func(ops.ACL) bool) error {
	warnings, err := acladmin.CheckPatterns(acls, isNew)
	output.WarnOfEach(s.Cmd, warnings)
	if err != nil {
		return cli.Usage(err)
	}
	return nil
}

// WarnOfUnknownPrincipals is WarnOfUnknownUsers for new ACLs.
func WarnOfUnknownPrincipals(ctx context.Context, s *connection.Session, acls []ops.ACL, known []string) {
	WarnOfUnknownUsers(ctx, s, acladmin.UsersOf(acls), known)
}

// WarnOfUnknownUsers prints acladmin.UnknownUserWarnings.
func WarnOfUnknownUsers(ctx context.Context, s *connection.Session, names, known []string) {
	warnings, err := acladmin.UnknownUserWarnings(ctx, s.Client, names, known)
	output.WarnOfEach(s.Cmd, warnings)
	if err != nil && ctx.Err() == nil {
		output.Warn(s.Cmd, "the user names were not checked: "+connection.ExplainNoAnswer(err).Error())
	}
}

// WarnOfDeniedAdministrators prints acladmin.DeniedAdministratorWarnings.
func WarnOfDeniedAdministrators(ctx context.Context, s *connection.Session, acls []ops.ACL, newRoles map[string]string) {
	output.WarnOfEach(s.Cmd, acladmin.DeniedAdministratorWarnings(ctx, s.Client, acls, newRoles))
}
