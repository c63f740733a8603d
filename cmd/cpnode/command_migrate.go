package main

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
	"github.com/cpnode/cpnode/internal/safetext"
	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/ops"
)

const (
	migrationPollInterval = 200 * time.Millisecond
	// migrationLogInterval is how often progress is printed where there is no terminal.
	migrationLogInterval = 5 * time.Second
)

func migrateCommand() *cobra.Command {
	c := family("migrate", "Move topics from Apache Kafka, at the same offsets", migratePlanCommand(), migrateStartCommand(),
		migrateStatusCommand(), migrateVerifyCommand(), migrateSwitchCommand(), migrateRevertCommand(), migrateRevertGroupCommand(),
		migrateFinishCommand())
	c.Long = `Moves topics and consumer groups from a running Kafka cluster, the source. Set
migration.source.file on every node and broker. Then run plan and start, restart the
applications with the new bootstrap address, and run switch and finish.`
	return c
}

func migrateStartCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "start PATTERN...",
		Short: "Start copying topics",
		Long: `Creates a copy of each matching topic, and waits until the copies have caught up.
Records, configs and group offsets follow the source until the switch, and writes to a
copy are forwarded there. In a pattern, * stands for any characters.`,
		Example: "  cpnode migrate start orders 'billing.*'",
	}
	noWait := c.Flags().Bool("no-wait", false, "return once the copies exist")
	return clientCommand(c, func(ctx context.Context, s *session, args []string) error {
		started, err := s.StartMigration(ctx, &api.StartMigrationRequest{Patterns: args})
		if err != nil {
			return err
		}
		warnOfEach(s.cmd, started.Warnings)
		progress := copyProgress{}
		status, err := awaitMigration(ctx, s, started.Topics, func(status *api.MigrationStatusResponse) string {
			if *noWait {
				return ""
			}
			return progress.describe(status)
		})
		if err := s.report(status, err, func(p *printer) { printMigrations(p, status) }); err != nil {
			return err
		}
		if slices.ContainsFunc(status.Topics, func(t api.MigratingTopic) bool { return t.StopCause != "" }) {
			return errors.New("a copy has stopped")
		}
		return nil
	})
}

// copyProgress measures how fast the lag shrinks.
type copyProgress struct {
	began   time.Time
	highest int64
}

// describe is empty once every copy has caught up or stopped.
func (c *copyProgress) describe(status *api.MigrationStatusResponse) string {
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
		return fmt.Sprintf("%s left: %s", counted(lag, "record"), status.Problem)
	case lag == c.highest:
		return fmt.Sprintf("%s copied, %s left", size(bytes), counted(lag, "record"))
	}
	return size(bytes) + " copied: " + progressText(c.highest-lag, c.highest, "records", time.Since(c.began))
}

// awaitMigration polls the status, and shows what pending says of it until that is empty.
func awaitMigration(
	ctx context.Context, s *session, topics []string, pending func(*api.MigrationStatusResponse) string,
) (*api.MigrationStatusResponse, error) {
	show := migrationProgress(s.cmd)
	for ; ; sleep.For(ctx, migrationPollInterval) {
		status, err := s.MigrationStatus(ctx, &api.MigrationStatusRequest{Topics: topics})
		if err != nil {
			show("")
			warn(s.cmd, "the cluster carries on: `"+program+" migrate status` shows the outcome")
			return nil, err
		}
		step := pending(status)
		show(printable(step))
		if step == "" {
			return status, nil
		}
	}
}

// migrationProgress also writes to a log, which should tell why a command takes long.
func migrationProgress(cmd *cobra.Command) func(step string) {
	out := cmd.ErrOrStderr()
	if isTerminal(out) {
		return progressOn(out)
	}
	last, lastAt := "", time.Now()
	return func(step string) {
		if step != "" && step != last && time.Since(lastAt) >= migrationLogInterval {
			fmt.Fprintln(out, step)
			last, lastAt = step, time.Now()
		}
	}
}

func migrateStatusCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "status [TOPIC...]",
		Args:  cobra.ArbitraryArgs,
		Short: "Show the state and lag of the copies, and the groups that have not moved",
		Long: `Shows the migrations that are not finished. DIRECT WRITE is when a record was last copied
that a producer had sent to the source itself. The source is read every 5 s.`,
		Example: "  cpnode migrate status",
	}
	return clientCommand(c, func(ctx context.Context, s *session, args []string) error {
		status, err := migrationsNamed(ctx, s, args...)
		return s.report(status, err, func(p *printer) { printMigrations(p, status) })
	})
}

// migrationsNamed fails if one of the topics is not being migrated.
func migrationsNamed(ctx context.Context, s *session, names ...string) (*api.MigrationStatusResponse, error) {
	status, err := s.MigrationStatus(ctx, &api.MigrationStatusRequest{Topics: names})
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if !slices.ContainsFunc(status.Topics, func(t api.MigratingTopic) bool { return t.TopicName == name }) {
			return nil, fmt.Errorf("topic %q is not being migrated: `%s migrate status` lists those that are", name, program)
		}
	}
	return status, nil
}

func printMigrations(p *printer, status *api.MigrationStatusResponse) {
	for _, t := range status.Topics {
		behind := knownAs(t.LagMs, duration((t.LagMs+999)/1000))
		p.row(t.TopicName, t.Partitions, t.Phase, size(t.Bytes), known(t.LagRecords), behind, at(cmp.Or(t.DirectWriteAt, -1)))
	}
	p.tableOr("no topics are being migrated; begin with `"+program+" migrate plan PATTERN`",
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

func printMigratingGroups(p *printer, groups []api.MigratingGroup) {
	if len(groups) == 0 {
		return
	}
	p.line("")
	for _, g := range groups {
		place := "source"
		if g.Moved {
			place = "here"
		} else if g.Denied {
			place = "source (no permission)"
		}
		p.row(safetext.Name(g.GroupID), place, g.Members, namesCell(g.Topics), namesCell(g.OtherTopics))
	}
	p.table("GROUP", "COMMITS", "MEMBERS AT SOURCE", "TOPICS", "OTHER TOPICS")
}

// namesCell keeps a line short; --output json has all names.
func namesCell(names []string) string { return cmp.Or(namesUpTo(4, names), "-") }

func printSection(p *printer, title string, lines []string) {
	if len(lines) > 0 {
		p.linef("\n%s", title)
	}
	for _, line := range lines {
		p.linef("  %s", line)
	}
}

var migratingTopicNames = topicNamesWithout(func(t ops.TopicInfo) bool { return t.DeletedAt >= 0 || !t.Migration.Active() })
