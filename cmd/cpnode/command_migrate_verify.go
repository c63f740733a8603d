package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
)

// verification is the sum of all pages of all partitions.
type verification struct {
	Equal       int64    `json:"equal"`
	Explained   int64    `json:"explained"`
	Differences []string `json:"differences"` // the first of each partition
}

func migrateVerifyCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "verify TOPIC",
		Short: "Compare the records of a copy with the source's",
		Long: `Reads the topic on both sides, up to the end of the copy or its seal. Exits with 1 at a
difference that retention or compaction does not explain.`,
		Example: "  cpnode migrate verify orders",
	}
	return clientCommand(c, func(ctx context.Context, s *session, args []string) error {
		status, err := migrationsNamed(ctx, s, args...)
		if err != nil {
			return err
		}
		result, err := verifyCopy(ctx, s, &status.Topics[0])
		err = s.report(result, err, func(p *printer) {
			p.linef("topic %s: %s equal, %d removed by compaction on one side", args[0], counted(result.Equal, "record"), result.Explained)
			printSection(p, "Differences:", result.Differences)
		})
		if err == nil && len(result.Differences) > 0 {
			return fmt.Errorf("the copy differs from the source in %s", counted(len(result.Differences), "partition"))
		}
		return err
	})
}

func verifyCopy(ctx context.Context, s *session, topic *api.MigratingTopic) (*verification, error) {
	show := migrationProgress(s.cmd)
	defer show("")
	result := &verification{}
	for partition := range int32(topic.Partitions) {
		request := &api.VerifyMigrationRequest{Topic: topic.TopicName, Partition: partition}
		for request.Offset >= 0 {
			show(fmt.Sprintf("%d of %d partitions, %s equal", partition, topic.Partitions, counted(result.Equal, "record")))
			page, err := s.VerifyMigration(ctx, request)
			if err != nil {
				return nil, err
			}
			result.Equal += page.Equal
			result.Explained += page.Explained
			if page.Difference != "" {
				result.Differences = append(result.Differences, fmt.Sprintf("partition %d: %s", partition, page.Difference))
			}
			request.Offset = page.NextOffset
		}
	}
	return result, nil
}
