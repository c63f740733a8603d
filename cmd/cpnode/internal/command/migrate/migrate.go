// Package migrate is `cpnode migrate`, which moves topics and groups from another Kafka cluster.
package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/internal/base/safetext"
	"github.com/cpnode/cpnode/internal/base/sleep"
)

const (
	migrationPollInterval = 200 * time.Millisecond
	// migrationLogInterval is how often progress is printed where there is no terminal.
	migrationLogInterval = 5 * time.Second
)

// Command returns `cpnode migrate`.
func Command() *cobra.Command {
	c := cli.Family("migrate", "Move topics from Apache Kafka, at the same offsets", planCommand(), startCommand(),
		statusCommand(), verifyCommand(), switchCommand(), revertCommand(), revertGroupCommand(),
		finishCommand())
	c.Long = `Moves topics and consumer groups from a running Kafka cluster, the source. Set
migration.source.file on every node and broker. Then run plan and start, restart the
applications with the new bootstrap address, and run switch and finish.`
	return c
}

func startCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "start PATTERN...",
		Short: "Start copying topics",
		Long: `Creates a copy of each matching topic, and waits until the copies have caught up.
Records, configs and group offsets follow the source until the switch, and writes to a
copy are forwarded to the source. In a pattern, * matches any characters.`,
		Example: "  cpnode migrate start orders 'billing.*'",
	}
	noWait := c.Flags().Bool("no-wait", false, "return once the copies exist")
	return connection.Command(c, func(ctx context.Context, s *connection.Session, args []string) error {
		started, err := s.StartMigration(ctx, &api.StartMigrationRequest{Patterns: args})
		if err != nil {
			return err
		}
		output.WarnOfEach(s.Cmd, started.Warnings)
		progress := CopyProgress{}
		status, err := awaitMigration(ctx, s, started.Topics, func(status *api.MigrationStatusResponse) string {
			if *noWait {
				return ""
			}
			return progress.Describe(status)
		})
		if err := s.Report(status, err, func(p *output.Printer) { printMigrations(p, status) }); err != nil {
			return err
		}
		if slices.ContainsFunc(status.Topics, func(t api.MigratingTopic) bool { return t.StopCause != "" }) {
			return errors.New("a copy has stopped")
		}
		return nil
	})
}

// CopyProgress measures how fast the lag shrinks.
type CopyProgress struct {
	began   time.Time
	highest int64
}

// Describe is empty once every copy has caught up or stopped.
func (c *CopyProgress) Describe(status *api.MigrationStatusResponse) string {
	var lag, bytes int64
	for _, t := range status.Topics {
		bytes += t.Bytes
		switch {
		case t.StopCause != "":
		case t.LagRecords < 0:
			return cmp.Or(status.Problem, t.Problem, "waiting for the source's offsets")
		default:
			lag += t.LagRecords
		}
	}
	c.began, c.highest = cmp.Or(c.began, time.Now()), max(c.highest, lag)
	switch {
	case lag == 0:
		return ""
	case status.Problem != "":
		return fmt.Sprintf("%s left: %s", output.Counted(lag, "record"), status.Problem)
	case lag == c.highest:
		return fmt.Sprintf("%s copied, %s left", output.Size(bytes), output.Counted(lag, "record"))
	}
	return output.Size(bytes) + " copied: " + output.ProgressText(c.highest-lag, c.highest, "records", time.Since(c.began))
}

// awaitMigration polls the status, and shows what pending says of it until that is empty.
func awaitMigration(
	ctx context.Context, s *connection.Session, topics []string, pending func(*api.MigrationStatusResponse) string,
) (*api.MigrationStatusResponse, error) {
	show := migrationProgress(s.Cmd)
	for ; ; sleep.For(ctx, migrationPollInterval) {
		status, err := s.MigrationStatus(ctx, &api.MigrationStatusRequest{Topics: topics})
		if err != nil {
			show("")
			output.Warn(s.Cmd, "the cluster continues in the background: `"+cli.Program+" migrate status` shows the outcome")
			return nil, err
		}
		step := pending(status)
		show(output.Printable(step))
		if step == "" {
			return status, nil
		}
	}
}

// migrationProgress also writes to a log, which should tell why a command takes long.
func migrationProgress(cmd *cobra.Command) func(step string) {
	out := cmd.ErrOrStderr()
	if output.IsTerminal(out) {
		return output.ProgressOn(out)
	}
	last, lastAt := "", time.Now()
	return func(step string) {
		if step != "" && step != last && time.Since(lastAt) >= migrationLogInterval {
			fmt.Fprintln(out, step)
			last, lastAt = step, time.Now()
		}
	}
}

func statusCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "status [TOPIC...]",
		Args:  cobra.ArbitraryArgs,
		Short: "Show the state and lag of the copies, and the groups that have not moved",
		Long: `Shows the migrations that are not finished. DIRECT WRITE is the last time that cpnode
copied a record that a producer had sent directly to the source. The source is read every
5 s.`,
		Example: "  cpnode migrate status",
	}
	return connection.Command(c, func(ctx context.Context, s *connection.Session, args []string) error {
		status, err := migrationsNamed(ctx, s, args...)
		return s.Report(status, err, func(p *output.Printer) { printMigrations(p, status) })
	})
}

// migrationsNamed fails if one of the topics is not being migrated.
func migrationsNamed(ctx context.Context, s *connection.Session, names ...string) (*api.MigrationStatusResponse, error) {
	status, err := s.MigrationStatus(ctx, &api.MigrationStatusRequest{Topics: names})
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if !slices.ContainsFunc(status.Topics, func(t api.MigratingTopic) bool { return t.TopicName == name }) {
			return nil, fmt.Errorf("topic %q is not being migrated: `%s migrate status` lists the topics that are", name, cli.Program)
		}
	}
	return status, nil
}

func printMigrations(p *output.Printer, status *api.MigrationStatusResponse) {
	for _, t := range status.Topics {
		behind := output.KnownAs(t.LagMs, output.Duration((t.LagMs+999)/1000))
		p.Row(t.TopicName, t.Partitions, t.Phase, output.Size(t.Bytes), output.Known(t.LagRecords), behind,
			output.Time(cmp.Or(t.DirectWriteAt, -1)))
	}
	p.TableOr("no topics are being migrated; begin with `"+cli.Program+" migrate plan PATTERN`",
		"TOPIC", "PARTITIONS", "STATE", "SIZE", "LAG", "BEHIND", "DIRECT WRITE")
	printMigratingGroups(p, status.Groups)
	printSection(p, "Notes:", slices.Concat(migrationNotes(status), splitGroupNotes(status), starvedGroupNotes(status)))
}

// migrationNotes has one line for all topics with the same note, as those of one switch have.
func migrationNotes(status *api.MigrationStatusResponse) (lines []string) {
	topics := map[string][]string{}
	for _, t := range status.Topics {
		for _, note := range []string{t.Problem, t.Failure, t.Waiting, expiryNote(&t)} {
			if note != "" {
				note = strings.TrimPrefix(note, "topic "+t.TopicName+": ")
				topics[note] = append(topics[note], t.TopicName)
			}
		}
	}
	if status.Problem != "" {
		lines = append(lines, status.Problem)
	}
	for _, note := range slices.Sorted(maps.Keys(topics)) {
		lines = append(lines, namesCell(slices.Compact(topics[note]))+": "+note)
	}
	return lines
}

func printMigratingGroups(p *output.Printer, groups []api.MigratingGroup) {
	if len(groups) == 0 {
		return
	}
	p.Line("")
	for _, g := range groups {
		place := "source"
		if g.Moved {
			place = "here"
		} else if g.Denied {
			place = "source (no permission)"
		}
		p.Row(safetext.Name(g.GroupID), place, g.Members, namesCell(g.Topics), namesCell(g.OtherTopics))
	}
	p.Table("GROUP", "COMMITS", "MEMBERS AT SOURCE", "TOPICS", "OTHER TOPICS")
}

// namesCell keeps a line short; --output json has all names.
func namesCell(names []string) string { return cmp.Or(output.NamesUpTo(4, names), "-") }

func printSection(p *output.Printer, title string, lines []string) {
	if len(lines) > 0 {
		p.Linef("\n%s", title)
	}
	for _, line := range lines {
		p.Linef("  %s", line)
	}
}
