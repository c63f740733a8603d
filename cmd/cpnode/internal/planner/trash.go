package planner

import (
	"context"
	"fmt"

	"github.com/cpnode/cpnode/admin/topicadmin"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/ops"
)

// The values of --if-deleted.
const (
	IfDeletedRestore = "restore"
	IfDeletedCreate  = "create"
)

// planRestore handles a declared topic that does not exist. It returns the deleted topic if the plan restores it, and otherwise nil.
func (p *plan) planRestore(ctx context.Context, name string) (*ops.TopicInfo, error) {
	named := p.topics.InTrash(ctx, name)
	if len(named) == 0 || p.IfDeleted == IfDeletedCreate {
		return nil, nil
	}
	t := named[len(named)-1]
	switch {
	case p.IfDeleted == IfDeletedRestore && len(named) > 1:
		return nil, fmt.Errorf("%d deleted topics have this name: choose one with `%s topic undelete`", len(named), cli.Program)
	case p.IfDeleted == IfDeletedRestore:
		p.add(actionRestore, "topic", name, []string{"deleted at " + output.Time(t.DeletedAt)}, func() error {
			_, err := topicadmin.Undelete(ctx, p.Client, t.TopicID, name)
			return err
		})
		return &t, nil
	case !p.prunes("topics") || !t.Pruned: // a topic that was deleted by name was probably meant to be reset
		return nil, nil
	case p.DryRun: // it changes nothing, and scripts rely on its plan
		output.Warn(p.Cmd, fmt.Sprintf("topic %s is in the trash, so without --dry-run this needs --if-deleted restore or create", name))
		return nil, nil
	}
	return nil, fmt.Errorf("%s: use --if-deleted restore to recover them, or --if-deleted create for an empty topic",
		topicadmin.TrashState(t))
}
