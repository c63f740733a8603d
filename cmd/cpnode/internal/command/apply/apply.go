// Package apply is `cpnode apply`. Package declaration reads its files, and package planner makes the changes.
package apply

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/declaration"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/guard"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/planner"
)

// applyFlags are the command line of apply.
type applyFlags struct {
	planner.Options
	files guard.PathsFlag
}

// Command returns `cpnode apply`.
func Command() *cobra.Command {
	c := &cobra.Command{
		Use:   "apply --file FILE",
		Short: "Apply topics, group configs, users, ACLs and quotas from a YAML file",
		Long: `Shows how the cluster differs from the file, and applies the changes. The command is
idempotent. Anything that the file omits stays unchanged, including config keys.

  topics:
    - name: orders
      partitions: 6
      config: {retention.ms: 7d}
  groups:
    - {name: workers, config: {share.delivery.count.limit: 3}}
  users:
    - {name: shop, password_file: shop.password, role: user}
  acls:
    - {user: shop, allow: [read], topics: ["orders*"], groups: [shop]}
  quotas:
    - {user: shop, produce: 1MiB, consume: none, mutations: 5}
  require_login: true

An ACL also accepts deny, transactional_ids, subjects, cluster and host. A quota also
accepts client_id. Password file paths are relative to the YAML file. require_login is
equivalent to cpnode access on. Several files, or the .yaml and .yml files in a
directory, are treated as one file.

Nothing is deleted without --prune, and pruning a group deletes only its config. Pruning
skips administrators, the users of this command and of brokers, _schemas, the internal
topics of Streams and Connect, topics that begin with __, and the topics and groups that
are being migrated. If a topic would retain fewer records, nothing is changed without
--shorten-retention. If a prune has moved a declared topic to the trash, --prune topics
requires --if-deleted.`,
		Example: `  cpnode apply -f cluster.yaml --dry-run
  cpnode apply -f cluster.yaml --prune acls,quotas --yes
  cpnode apply -f users.yaml -f teams/ --prune topics --if-deleted restore`,
	}
	var f applyFlags
	yes := guard.AddYesFlag(c)
	c.Flags().VarP(&f.files, "file", "f", "a YAML file, a directory of YAML files, or - for standard input; may be repeated")
	c.Flags().StringVar(&f.IfDeleted, "if-deleted", "", "for a declared topic that is in the trash: "+
		"restore (the deleted topic) or create (an empty topic)")
	cli.CompleteWords(c, "if-deleted", planner.IfDeletedRestore, planner.IfDeletedCreate)
	c.Flags().StringSliceVar(&f.Prune, "prune", nil, "delete undeclared resources of these kinds: topics, groups, users, acls, quotas")
	c.Flags().BoolVar(&f.DryRun, "dry-run", false, "only show the changes")
	c.Flags().BoolVar(&f.Shorten, "shorten-retention", false, "allow changes that make a topic retain fewer records")
	return connection.Command(c, func(ctx context.Context, s *connection.Session, _ []string) error {
		want, err := f.read(s.Cmd)
		if err != nil {
			return cli.Usage(err)
		}
		f.Yes = *yes
		return planner.Apply(ctx, s, want, f.Options)
	})
}

// read checks the flags, and returns what the files declare together.
func (f *applyFlags) read(cmd *cobra.Command) (*declaration.File, error) {
	if !slices.Contains([]string{"", planner.IfDeletedRestore, planner.IfDeletedCreate}, f.IfDeleted) {
		return nil, fmt.Errorf("--if-deleted: %q is not restore or create", f.IfDeleted)
	}
	files, unread, err := declaration.Paths(f.files)
	if err != nil {
		return nil, err
	}
	if len(unread) > 0 {
		omission := declaration.DescribeUnread(unread)
		if len(f.Prune) > 0 {
			return nil, fmt.Errorf("--prune: %s; add them with --file, or specify the files instead of the directory", omission)
		}
		output.Warn(cmd, omission)
	}
	want, err := declaration.Read(files, cmd.InOrStdin())
	if err != nil {
		return nil, err
	}
	for _, doubt := range want.Doubts {
		output.Warn(cmd, doubt)
	}
	return want, want.CheckPrune(f.Prune)
}
