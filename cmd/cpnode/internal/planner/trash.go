package planner

import (
	"context"
	"fmt"
	"slices"

	"github.com/cpnode/cpnode/admin/topicadmin"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/declaration"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/ops"
)

// The values of --if-deleted.
const (
	IfDeletedRestore = "restore"
	IfDeletedCreate  = "create"
)

// planDeletedTopic handles a declared topic that does not exist. It reports whether it is restored.
func (p *plan) planDeletedTopic(ctx context.Context, want declaration.Topic, trash []ops.TopicInfo) (restored bool, _ error) {
	named := slices.DeleteFunc(slices.Clone(trash), func(t ops.TopicInfo) bool { return t.TopicName != want.Name })
	if len(named) == 0 || p.IfDeleted == IfDeletedCreate {
		return false, nil
	}
	t := named[len(named)-1]
	switch {
	case p.IfDeleted == IfDeletedRestore && len(named) > 1:
		return false, fmt.Errorf("%d deleted topics have this name: choose one with `%s topic undelete`", len(named), cli.Program)
	case p.IfDeleted == IfDeletedRestore:
		p.add(actionRestore, "topic", want.Name, []string{"deleted at " + output.Time(t.DeletedAt)}, func() error {
			_, err := topicadmin.Undelete(ctx, p.Client, t.TopicID, want.Name)
			return err
		})
		return true, p.planAlter(ctx, want, &t)
	case !p.prunes("topics") || !t.Pruned: // a topic that was deleted by name was probably meant to be reset
		output.Warn(p.Cmd, topicadmin.EmptyTopicWarning(t))
		return false, nil
	case p.DryRun: // it changes nothing, and scripts rely on its plan
		output.Warn(p.Cmd, fmt.Sprintf("topic %s is in the trash, so without --dry-run this needs --if-deleted restore or create",
			want.Name))
		return false, nil
	}
	return false, fmt.Errorf("%s: use --if-deleted restore to recover them, or --if-deleted create for an empty topic",
		topicadmin.TrashState(t))
}
