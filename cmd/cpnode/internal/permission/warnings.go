package permission

import (
	"context"

	"github.com/cpnode/cpnode/admin/acladmin"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
)

// WarnOfUnknownUsers prints acladmin.UnknownUserWarnings.
func WarnOfUnknownUsers(ctx context.Context, s *connection.Session, names, known []string) {
	warnings, err := acladmin.UnknownUserWarnings(ctx, s.Client, names, known)
	output.WarnOfEach(s.Cmd, warnings)
	if err != nil && ctx.Err() == nil {
		output.Warn(s.Cmd, "the user names were not checked: "+connection.ExplainNoAnswer(err).Error())
	}
}
