package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// applyFlags are the command line of apply.
type applyFlags struct {
	files           pathsFlag
	ifDeleted       string
	prune           []string
	dryRun, shorten bool
	yes             *bool
}

func applyCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "apply --file FILE",
		Short: "Make topics, users, ACLs and quotas agree with a YAML file",
		Long: `Shows how the cluster differs from the file, and changes it. It can be repeated.
What the file leaves out stays as it is, config keys included.

  topics:
    - name: orders
      partitions: 6
      config: {retention.ms: 7d}
  users:
    - {name: shop, password_file: shop.password, role: user}
  acls:
    - {user: shop, allow: [read], topics: ["orders*"], groups: [shop]}
  quotas:
    - {user: shop, produce: 1MiB, consume: none}
  require_login: true

An ACL also takes deny, transactional_ids, subjects, cluster and host; a quota client_id.
Password files are relative to the file. require_login is cpnode access on.
Several files, or the .yaml and .yml files of a folder, count as one.

Only --prune deletes. It spares administrators, its own login and those of
brokers, _schemas, the internal topics of Streams and Connect, and topics that
begin with __ or are being migrated. If a topic would keep fewer records, nothing
is changed without --shorten-retention. If a declared topic is in the trash,
--prune topics requires --if-deleted.`,
		Example: `  cpnode apply -f cluster.yaml --dry-run
  cpnode apply -f cluster.yaml --prune acls,quotas --yes
  cpnode apply -f users.yaml -f teams/ --prune topics --if-deleted restore`,
	}
	f := applyFlags{yes: addYesFlag(c)}
	c.Flags().VarP(&f.files, "file", "f", "a YAML file, a folder of them, or - for standard input; may be repeated")
	c.Flags().StringVar(&f.ifDeleted, "if-deleted", "", "for a declared topic that is in the trash: restore it, or create an empty one")
	completeWords(c, "if-deleted", ifDeletedRestore, ifDeletedCreate)
	c.Flags().StringSliceVar(&f.prune, "prune", nil, "delete what the file lacks, of these kinds: topics, users, acls, quotas")
	c.Flags().BoolVar(&f.dryRun, "dry-run", false, "only show the changes")
	c.Flags().BoolVar(&f.shorten, "shorten-retention", false, "allow changes that make a topic keep fewer records")
	return clientCommand(c, func(ctx context.Context, s *session, _ []string) error {
		want, err := f.read(s.cmd)
		if err != nil {
			return usageError{err}
		}
		p := &applyPlan{session: s, applyFlags: f, want: want, changes: []plannedChange{}}
		// Permissions go last: the caller may be changing its own.
		steps := []func(context.Context) error{p.findLogins, p.planTopics, p.planQuotas, p.planUsers, p.planACLs, p.planLogin}
		for _, plan := range steps {
			if err := plan(ctx); err != nil {
				return fmt.Errorf("%w; %w", err, errUnchanged)
			}
		}
		return p.execute()
	})
}

// read checks the flags, and returns what the files declare together.
func (f *applyFlags) read(cmd *cobra.Command) (*declaration, error) {
	if !slices.Contains([]string{"", ifDeletedRestore, ifDeletedCreate}, f.ifDeleted) {
		return nil, fmt.Errorf("--if-deleted: %q is not restore or create", f.ifDeleted)
	}
	files, unread, err := declarationFiles(f.files)
	if err != nil {
		return nil, err
	}
	if len(unread) > 0 {
		omission := fmt.Sprintf("subfolders are not read, nor hidden and JSON files, which leaves out %s, such as %s",
			counted(len(unread), "file"), unread[0])
		if len(f.prune) > 0 {
			return nil, fmt.Errorf("--prune: %s; add them with --file, or name the files instead of the folder", omission)
		}
		warn(cmd, omission)
	}
	want, err := readDeclarations(files, cmd.InOrStdin())
	if err != nil {
		return nil, err
	}
	for _, doubt := range want.doubts {
		warn(cmd, doubt)
	}
	return want, want.checkPrune(f.prune)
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
	run     func() error
}

func (c plannedChange) String() string {
	return strings.TrimSuffix(fmt.Sprintf("%s %s %s: %s", c.Action, c.Kind, c.Name, strings.Join(c.Details, ", ")), ": ")
}

// applyPlan collects all changes before the first is made.
type applyPlan struct {
	*session
	applyFlags
	want         *declaration
	changes      []plannedChange
	ownUser      []plannedChange // made last, because a new password ends the caller's login
	demoted      []string        // administrators that become users
	demotions    []plannedChange // made once their successors exist: a token does not tell which user the caller is
	shortened    []string        // the configs that would keep fewer records
	kept         []keptItem
	brokerLogins map[string]bool // principals; only with --prune users or acls
	ownLogin     callerInfo      // likewise; the caller, unless that needs no ACLs
	deletedUsers []string        // as principals
}

func (p *applyPlan) add(action, kind, name string, details []string, run func() error) {
	change := plannedChange{action, kind, name, details, run}
	switch {
	case kind == "user" && name == p.flags.login.user:
		p.ownUser = append(p.ownUser, change)
	case kind == "user" && slices.Contains(p.demoted, name):
		p.demotions = append(p.demotions, change)
	default:
		p.changes = append(p.changes, change)
	}
}

func (p *applyPlan) prunes(kind string) bool { return slices.Contains(p.prune, kind) }

func (p *applyPlan) execute() error {
	p.changes = append(p.changes, slices.Concat(p.demotions, p.ownUser)...)
	if err := p.show(); err != nil || len(p.changes) == 0 {
		return err
	}
	if len(p.shortened) > 0 && !p.shorten {
		return fmt.Errorf("records would be deleted sooner by %s; nothing was changed: use --shorten-retention if that is intended",
			strings.Join(p.shortened, ", "))
	}
	if p.dryRun {
		fmt.Fprintln(p.cmd.ErrOrStderr(), "dry run: nothing was changed")
		return nil
	}
	deletes := slices.ContainsFunc(p.changes, func(c plannedChange) bool { return c.Action == actionDelete })
	if err := confirmed(p.cmd, *p.yes || !deletes, "Apply these changes, deletions included?"); err != nil {
		return err
	}
	for i, c := range p.changes {
		if err := c.run(); err != nil {
			err = fmt.Errorf("%s %s %s failed after %d of %d changes: %w", c.Action, c.Kind, c.Name, i, len(p.changes), err)
			return unfinishedError{err}
		}
	}
	fmt.Fprintln(p.cmd.ErrOrStderr(), "applied "+counted(len(p.changes), "change"))
	return nil
}

func (p *applyPlan) show() error {
	plan := map[string]any{"changes": p.changes}
	if len(p.kept) > 0 {
		plan["kept"] = p.kept
	}
	for _, item := range p.kept {
		warn(p.cmd, item.String())
	}
	return p.flags.output.print(p.cmd, plan, func(out *printer) {
		for _, c := range p.changes {
			out.line(c.String())
		}
		if len(p.changes) == 0 {
			out.line("no changes")
		}
	})
}
