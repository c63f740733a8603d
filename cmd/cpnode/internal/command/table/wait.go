package table

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/guard"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/topicinfo"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
)

const (
	pollInterval = 500 * time.Millisecond
	// patientPolls is how often a command polls before it says what it waits for. Most waits are over by then.
	patientPolls = 6
)

var errDropped = errors.New("the table was dropped")

// tableWait is a wait for a table's broker.
type tableWait struct {
	task     string
	isOver   func(*ops.DescribeTableResponse) bool
	progress func(*ops.DescribeTableResponse) string
	// obstacle may be nil. It returns what the user could remove, or "".
	obstacle func(*ops.DescribeTableResponse) string
}

// run polls until the wait is over. A problem does not end it, since brokers retry.
func (w tableWait) run(ctx context.Context, s *connection.Session, t *ops.DescribeTableResponse) (*ops.DescribeTableResponse, error) {
	progress := output.ProgressOn(s.Cmd.ErrOrStderr())
	defer progress("")
	shown := ""
	for polls := 0; !w.isOver(t); polls++ {
		if warning := w.warning(t, polls); warning != "" && warning != shown {
			progress("")
			output.Warn(s.Cmd, warning)
			shown = warning
		}
		progress(w.progress(t))
		err := sleep.For(ctx, pollInterval)
		if err == nil {
			t, err = s.DescribeTable(ctx, &ops.DescribeTableRequest{TableID: t.TableID})
		}
		if err != nil {
			return nil, err
		}
		if t.Error != ops.None || t.PurgeAt != 0 {
			return nil, fmt.Errorf("%w during its %s", errDropped, w.task)
		}
	}
	return t, nil
}

func (w tableWait) warning(t *ops.DescribeTableResponse, polls int) string {
	switch {
	case t.Problem != "":
		return "the table has a problem, and its broker keeps retrying: " + t.Problem
	case w.obstacle != nil && polls >= patientPolls:
		return w.obstacle(t)
	}
	return ""
}

// goesOn explains the error of a wait for a task that has been requested.
func goesOn(task string, t *ops.DescribeTableResponse, err error) error {
	if err == nil || errors.Is(err, errDropped) {
		return err
	}
	return guard.Unfinished(
		fmt.Errorf("the %s continues, as `%s table describe %s` shows: %w", task, cli.Program, topicinfo.TableName(&t.TableInfo), err))
}
