package planner

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/admin/acladmin"
	"github.com/cpnode/cpnode/admin/review"
	"github.com/cpnode/cpnode/admin/topicadmin"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/declaration"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/guard"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
)

// Options are the flags of apply that shape a plan.
type Options struct {
	IfDeleted string   // for a declared topic in the trash: IfDeletedRestore, IfDeletedCreate, or empty
	Prune     []string // the kinds of which undeclared items are deleted
	DryRun    bool
	Shorten   bool // a topic may keep fewer records
	Yes       bool // deletions need no confirmation
	// AtStartup turns a conflict between a topic and its declaration into a warning, because an error would keep the node from starting.
	AtStartup bool
}

// Apply plans all changes, shows them, and then makes them.
func Apply(ctx context.Context, s *connection.Session, want *declaration.File, options Options) error {
	p := &plan{Session: s, Options: options, want: want, topics: s.TopicPlanner()}
	p.topics.Redirects = p.redirectsDeadLetters
	// Permissions go last: the caller may be changing its own.
	parts := []func(context.Context) error{p.findLogins, p.planTopics, p.planGroups, p.planQuotas, p.planUsers, p.planACLs, p.planLogin}
	for _, plan := range parts {
		if err := plan(ctx); err != nil {
			return fmt.Errorf("%w; %w", err, guard.ErrUnchanged)
		}
	}
	return p.execute()
}

// The actions of a plannedChange.
const (
	actionCreate  = "create"
	actionUpdate  = "update"
	actionDelete  = "delete"
	actionRestore = "restore"
)

// plannedChange is one line of what apply prints.
type plannedChange struct {
	Action  string   `json:"action"`
	Kind    string   `json:"kind"`
	Name    string   `json:"name"`
	Details []string `json:"details,omitempty"`
	// applied reports whether the change was made, after its step has failed. It is nil for a change that is a step of its own.
	applied func() bool
}

// step makes one change, or several that share their requests.
type step struct {
	changes []plannedChange
	run     func() error
}

func (c plannedChange) String() string {
	return strings.TrimSuffix(fmt.Sprintf("%s %s %s: %s", c.Action, c.Kind, c.Name, strings.Join(c.Details, ", ")), ": ")
}

// plan collects all changes before the first is made.
type plan struct {
	*connection.Session
	Options
	want         *declaration.File
	topics       *topicadmin.Planner
	steps        []step
	ownUser      []step   // made last, because a new password ends the caller's login
	demoted      []string // administrators that become users
	demotions    []step   // made once their successors exist: a token does not reveal the caller's user
	shortened    []string // the configs that would keep fewer records
	kept         []keptItem
	brokerLogins map[string]bool // principals; only with --prune users or acls
	ownLogin     acladmin.Caller // likewise; the caller, unless that needs no ACLs
	deletedUsers []string        // as principals
}

func (p *plan) add(action, kind, name string, details []string, run func() error) {
	change := step{[]plannedChange{{Action: action, Kind: kind, Name: name, Details: details}}, run}
	switch {
	case kind == "user" && name == p.Flags.Login.User:
		p.ownUser = append(p.ownUser, change)
	case kind == "user" && slices.Contains(p.demoted, name):
		p.demotions = append(p.demotions, change)
	default:
		p.steps = append(p.steps, change)
	}
}

// addBatch adds changes that one call of run makes.
func (p *plan) addBatch(changes []plannedChange, run func() error) {
	if len(changes) > 0 {
		p.steps = append(p.steps, step{changes, run})
	}
}

func (p *plan) prunes(kind string) bool { return slices.Contains(p.Prune, kind) }

func (p *plan) execute() error {
	p.steps = slices.Concat(p.steps, p.demotions, p.ownUser)
	changes := []plannedChange{}
	for _, s := range p.steps {
		changes = append(changes, s.changes...)
	}
	if err := p.show(changes); err != nil || len(changes) == 0 {
		return err
	}
	if len(p.shortened) > 0 && !p.Shorten {
		return fmt.Errorf("records would be deleted sooner by %s; nothing was changed: use --shorten-retention if that is intended",
			strings.Join(p.shortened, ", "))
	}
	if p.DryRun {
		fmt.Fprintln(p.Cmd.ErrOrStderr(), "dry run: nothing was changed")
		return nil
	}
	deletes := slices.ContainsFunc(changes, func(c plannedChange) bool { return c.Action == actionDelete })
	if err := guard.Confirm(p.Cmd, p.Yes || !deletes, "Apply these changes, deletions included?"); err != nil {
		return err
	}
	if err := runSteps(p.steps, len(changes)); err != nil {
		return guard.Unfinished(err)
	}
	fmt.Fprintln(p.Cmd.ErrOrStderr(), "applied "+output.Counted(len(changes), "change"))
	return nil
}

// runSteps stops at the first failure, and reports the first change that was not made.
func runSteps(steps []step, total int) error {
	done := 0
	for _, s := range steps {
		err := s.run()
		done += len(s.changes)
		if err == nil {
			continue
		}
		failed := slices.DeleteFunc(s.changes, func(c plannedChange) bool { return c.applied != nil && c.applied() })
		c := failed[0]
		progress := fmt.Sprintf("%d of %d changes", done-len(failed), total)
		if uncertain := review.UncertainChanges(err); uncertain > 0 {
			progress += fmt.Sprintf(", and up to %d more may have been made", uncertain)
		}
		return fmt.Errorf("%s %s %s failed after %s: %w", c.Action, c.Kind, c.Name, progress, err)
	}
	return nil
}

func (p *plan) show(changes []plannedChange) error {
	plan := map[string]any{"changes": changes}
	if len(p.kept) > 0 {
		plan["kept"] = p.kept
	}
	for _, item := range p.kept {
		output.Warn(p.Cmd, item.String())
	}
	return p.Flags.Output.Print(p.Cmd, plan, func(out *output.Printer) {
		for _, c := range changes {
			out.Line(c.String())
		}
		if len(changes) == 0 {
			out.Line("no changes")
		}
	})
}
