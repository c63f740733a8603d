package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/internal/base/sleep"
)

// verifyPatience is how long a copy may take to reach the end that the leader has last seen at the source.
const verifyPatience = 10 * time.Second

// verification is the sum of all pages of all partitions.
type verification struct {
	Equal       int64    `json:"equal"`
	Explained   int64    `json:"explained"`
	Differences []string `json:"differences"` // the first of each partition
}

// topicVerification is that of one of several topics.
type topicVerification struct {
	Topic       string   `json:"topic"`
	Equal       int64    `json:"equal"`
	Explained   int64    `json:"explained"`
	Differences []string `json:"differences"`
	Problem     string   `json:"problem"` // why the topic does not pass
}

func verifyCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "verify TOPIC",
		Args:  topicsOrPatterns,
		Short: "Compare the records of a copy with the source topic",
		Long: `Reads the topic on both sides, up to the end of the copy or its seal. Exits with 1 at a
difference that retention or compaction does not explain, and if the copy has stopped, is
behind, or cannot be compared. The command accepts several topics and patterns.`,
		Example: "  cpnode migrate verify orders 'billing.*'",
	}
	return connection.Command(c, func(ctx context.Context, s *connection.Session, args []string) error {
		names, err := matchCopies(ctx, s, args, unfinishedCopy)
		if err != nil {
			return err
		}
		status, err := awaitCopies(ctx, s, names)
		if err != nil {
			return err
		}
		if len(args) > 1 || isPattern(args[0]) {
			return verifyCopies(ctx, s, status)
		}
		result, problem := verifyCopy(ctx, s, status, &status.Topics[0])
		if result == nil {
			return problem
		}
		return cmp.Or(s.Print(result, func(p *output.Printer) { result.print(p, args[0]) }), problem)
	})
}

// topicsOrPatterns is for the commands whose released usage line names one topic.
func topicsOrPatterns(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return cli.ArgumentsOfUse(cmd, args)
	}
	return nil
}

// awaitCopies lets copies that are a moment behind catch up.
func awaitCopies(ctx context.Context, s *connection.Session, names []string) (*api.MigrationStatusResponse, error) {
	behind := func(t api.MigratingTopic) bool { return t.LagRecords != 0 && t.StopCause == "" }
	caughtUp := map[string]bool{} // the lag of a busy topic is 0 only now and then
	for began := time.Now(); ; sleep.For(ctx, migrationPollInterval) {
		status, err := migrationsNamed(ctx, s, names...)
		if err != nil {
			return nil, err
		}
		for i := range status.Topics {
			t := &status.Topics[i]
			if caughtUp[t.TopicName] = caughtUp[t.TopicName] || t.LagRecords == 0; caughtUp[t.TopicName] {
				t.LagRecords = 0
			}
		}
		if !slices.ContainsFunc(status.Topics, behind) || time.Since(began) > verifyPatience {
			return status, nil
		}
	}
}

func (v *verification) print(p *output.Printer, topic string) {
	p.Linef("topic %s: %s equal, %d removed by compaction on one side", topic, output.Counted(v.Equal, "record"), v.Explained)
	printSection(p, "Differences:", v.Differences)
}

// verifyCopies goes on after a topic that fails.
func verifyCopies(ctx context.Context, s *connection.Session, status *api.MigrationStatusResponse) error {
	var all struct {
		Topics []topicVerification `json:"topics"`
	}
	var problems []error
	compared := map[string]*verification{}
	for i := range status.Topics {
		name := status.Topics[i].TopicName
		result, problem := verifyCopy(ctx, s, status, &status.Topics[i])
		if ctx.Err() != nil {
			return ctx.Err()
		}
		compared[name], result = result, cmp.Or(result, &verification{})
		one := topicVerification{Topic: name, Equal: result.Equal, Explained: result.Explained, Differences: result.Differences}
		if problem != nil {
			one.Problem, problems = problem.Error(), append(problems, fmt.Errorf("%s: %w", name, problem))
		}
		all.Topics = append(all.Topics, one)
	}
	err := s.Print(&all, func(p *output.Printer) {
		for _, t := range all.Topics {
			if result := compared[t.Topic]; result != nil {
				result.print(p, t.Topic)
			}
		}
	})
	return cmp.Or(err, errors.Join(problems...))
}

// verifyCopy returns why a topic does not pass. The result is nil if the comparison could not be completed.
func verifyCopy(
	ctx context.Context, s *connection.Session, status *api.MigrationStatusResponse, t *api.MigratingTopic,
) (*verification, error) {
	result, uncopied, err := compareCopy(ctx, s, t)
	if err != nil {
		return nil, err
	}
	after, err := migrationsNamed(ctx, s, t.TopicName)
	switch {
	case err != nil:
		return nil, err
	case len(result.Differences) > 0:
		err = fmt.Errorf("the copy differs from the source in %s", output.Counted(len(result.Differences), "partition"))
	case t.StopCause != "":
		err = fmt.Errorf("the copy has stopped: %s", t.Problem)
	case t.StrayWrites:
		err = errors.New(t.Problem)
	case t.LagRecords < 0:
		err = fmt.Errorf("the lag of the copy is unknown: %s", cmp.Or(status.Problem, t.Problem, "the source has not been read yet"))
	case t.LagRecords > 0:
		err = fmt.Errorf("the copy is behind: %s of the source could not be compared", output.Counted(t.LagRecords, "record"))
	case result.Equal == 0 && uncopied > 0:
		err = fmt.Errorf("the copy is empty: %s of the source could not be compared", output.Counted(uncopied, "record"))
	case after.Topics[0].Partitions > t.Partitions:
		err = errors.New("the copy got more partitions during the comparison: repeat the command")
	case t.Problem != "":
		output.Warn(s.Cmd, t.TopicName+": "+t.Problem)
	}
	return result, err
}

func compareCopy(ctx context.Context, s *connection.Session, topic *api.MigratingTopic) (result *verification, uncopied int64, err error) {
	show := migrationProgress(s.Cmd)
	defer show("")
	result = &verification{}
	for partition := range int32(topic.Partitions) {
		request := &api.VerifyMigrationRequest{Topic: topic.TopicName, Partition: partition}
		for request.Offset >= 0 {
			show(fmt.Sprintf("%s: %d of %d partitions, %s equal", topic.TopicName, partition, topic.Partitions,
				output.Counted(result.Equal, "record")))
			page, err := s.VerifyMigration(ctx, request)
			if err != nil {
				return nil, 0, err
			}
			uncopied += page.Uncopied
			result.Equal += page.Equal
			result.Explained += page.Explained
			if page.Difference != "" {
				result.Differences = append(result.Differences, fmt.Sprintf("partition %d: %s", partition, page.Difference))
			}
			request.Offset = page.NextOffset
		}
	}
	return result, uncopied, nil
}
