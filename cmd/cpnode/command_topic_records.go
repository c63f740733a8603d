package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/internal/topicadmin"
	"github.com/cpnode/cpnode/ops"
)

func topicDeleteRecordsCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "delete-records NAME|ID --before PARTITION=OFFSET",
		Short: "Delete the oldest records of a topic",
		Long: `Advances the log start offset of partitions and deletes the records before it.
-1 means the high watermark: all current records.`,
		Example: "  cpnode topic delete-records orders --before 0=1500,1=-1",
	}
	before := c.Flags().StringToInt64("before", nil, "first offset to keep, by partition")
	yes := addYesFlag(c)
	return clientCommand(c, func(ctx context.Context, s *session, args []string) error {
		if len(*before) == 0 {
			return usagef("--before: is required, such as 0=1500")
		}
		topic, err := describeTopic(ctx, s.Client, args[0])
		if err != nil {
			return err
		}
		r := &ops.DeleteRecordsRequest{}
		for _, text := range slices.Sorted(maps.Keys(*before)) {
			partition, err := strconv.ParseInt(text, 10, 32)
			if err != nil || partition < 0 {
				return usagef("--before: %q is not a partition", text)
			}
			r.Requests = append(r.Requests, ops.DeleteRecords{TopicID: topic.TopicID, Partition: int32(partition), Offset: (*before)[text]})
		}
		warnOfEach(s.cmd, topicadmin.SchemasWarnings(topic.TopicName))
		s.warnOfTableGap(ctx, topic.TopicName, r.Requests)
		if err := confirmed(s.cmd, *yes,
			fmt.Sprintf("Delete the records of topic %s before these offsets? This cannot be undone.", topic.TopicName)); err != nil {
			return err
		}
		answer, err := s.DeleteRecords(ctx, r)
		if err != nil {
			return err
		}
		err = s.print(answer, func(p *printer) {
			for _, a := range answer.Responses {
				if a.Error == ops.None {
					p.linef("%s-%d starts at offset %d", topic.TopicName, a.Partition, a.LogStartOffset)
				}
			}
		})
		for _, a := range answer.Responses {
			err = errors.Join(err, refused(fmt.Sprintf("%s-%d", topic.TopicName, a.Partition), a.Error))
		}
		return err
	})
}
