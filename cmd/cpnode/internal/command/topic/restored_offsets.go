package topic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/admin/topicadmin"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/lists"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/topicinfo"
	"github.com/cpnode/cpnode/internal/kafka/leaderepoch"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// epochPageSize is the number of partitions in one get-leader-epochs request.
const epochPageSize = 1000

// restoredOffsets is the output of `cpnode topic restored-offsets -o json`.
type restoredOffsets struct {
	// Restore is the restore to which the offsets belong. Restores has all known restores, oldest first.
	Restore    pastRestore         `json:"restore"`
	Restores   []pastRestore       `json:"restores"`
	Partitions []restoredPartition `json:"partitions"`
}

// pastRestore is a restore or a recovery.
type pastRestore struct {
	LeaderEpoch int32 `json:"leader_epoch"`
	RestoredAt  int64 `json:"restored_at"` // Unix ms, or -1 if the time is unknown
}

type restoredPartition struct {
	TopicName         string        `json:"topic_name"`
	TopicID           store.TopicID `json:"topic_id"`
	Partition         int32         `json:"partition"`
	RestoredEndOffset int64         `json:"restored_end_offset"`
	GapEndOffset      int64         `json:"gap_end_offset"` // equal to RestoredEndOffset if the restore made no gap
	LogStartOffset    int64         `json:"log_start_offset"`
	HighWatermark     int64         `json:"high_watermark"`
}

func restoredOffsetsCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "restored-offsets [NAME...]",
		Args:  cobra.ArbitraryArgs,
		Short: "Print each partition's end offset and offset gap at a restore or recovery",
		Long: `Prints the end offset that each partition had when the cluster was restored or recovered,
and the end of the gap that follows. The lost records had offsets in the gap, and new
records begin at its end.

Without NAME, the command prints all topics that you may describe. The offsets are from
the latest restore; --epoch selects an earlier restore.`,
		Example: "  cpnode topic restored-offsets\n  cpnode topic restored-offsets orders payments -o json",
	}
	epoch := c.Flags().Int32("epoch", 0, "leader epoch of an earlier restore, as the command lists it; default: the latest restore")
	return connection.Command(c, func(ctx context.Context, s *connection.Session, names []string) error {
		if s.Cmd.Flags().Changed("epoch") && *epoch < 1 {
			return cli.Usagef("--epoch: must be > 0; without the flag, the command lists the leader epochs of the restores")
		}
		topics, err := selectTopics(ctx, s, names)
		if err != nil {
			return err
		}
		epochs, err := readLeaderEpochs(ctx, s.Client, topics)
		if err != nil {
			return err
		}
		result, err := offsetsAtRestore(topics, epochs, *epoch)
		if err == nil && !slices.Contains(result.Restores, result.Restore) {
			output.Warn(s.Cmd, fmt.Sprintf("these partitions have no leader epoch %d, so the offsets are those of the next restore, "+
				"which is right only if they got no records in that epoch; check --epoch against the output for all topics", *epoch))
		}
		return s.Report(result, err, func(p *output.Printer) { result.print(p) })
	})
}

// selectTopics describes the named topics, or else all live topics that the user may describe. The result is sorted by name.
func selectTopics(ctx context.Context, s *connection.Session, names []string) (topics []*ops.DescribeTopicResponse, err error) {
	if len(names) == 0 {
		names, err = visibleTopicNames(ctx, s)
		if err != nil {
			return nil, err
		}
	}
	for _, name := range names {
		topic, err := topicinfo.Describe(ctx, s.Client, name)
		if err != nil {
			return nil, err
		}
		if topic.DeletedAt >= 0 {
			return nil, fmt.Errorf("topic %s is deleted; `%s topic list --deleted` lists the topics in the trash", name, cli.Program)
		}
		topics = append(topics, topic)
	}
	slices.SortFunc(topics, func(a, b *ops.DescribeTopicResponse) int { return strings.Compare(a.TopicName, b.TopicName) })
	return slices.CompactFunc(topics, func(a, b *ops.DescribeTopicResponse) bool { return a.TopicID == b.TopicID }), nil
}

func visibleTopicNames(ctx context.Context, s *connection.Session) (names []string, _ error) {
	all, err := topicadmin.ListVisible(ctx, s.Client)
	if err != nil {
		return nil, err
	}
	if connection.ViewOf(ctx, s.Client).HidesTopics() {
		connection.NotePartial(s.Cmd, "topics")
	}
	for _, t := range all.Topics {
		if t.DeletedAt < 0 {
			names = append(names, t.TopicName)
		}
	}
	return names, nil
}

// readLeaderEpochs reads the epochs of all logs in pages. It omits the logs that were deleted meanwhile.
func readLeaderEpochs(ctx context.Context, client *api.Client, topics []*ops.DescribeTopicResponse) (*api.GetLeaderEpochsResponse, error) {
	var logs []ops.LogRef
	for _, t := range topics {
		for _, log := range t.Logs {
			logs = append(logs, ops.LogRef{TopicID: t.TopicID, Partition: log.Partition})
		}
	}
	if len(logs) == 0 {
		return nil, fmt.Errorf("there are no partitions to print; `%s topic list` lists the topics", cli.Program)
	}
	all := &api.GetLeaderEpochsResponse{}
	for page := range slices.Chunk(logs, epochPageSize) {
		response, err := client.GetLeaderEpochs(ctx, &api.GetLeaderEpochsRequest{Requests: page})
		if err != nil {
			return nil, err
		}
		all.LeaderEpoch = response.LeaderEpoch
		existing := slices.DeleteFunc(response.Responses, func(l api.LogLeaderEpochs) bool { return l.Error != ops.None })
		all.Responses = append(all.Responses, existing...)
	}
	return all, nil
}

// offsetsAtRestore returns the end offsets at the restore that began an epoch. The epoch 0 selects the latest restore.
func offsetsAtRestore(topics []*ops.DescribeTopicResponse, epochs *api.GetLeaderEpochsResponse, epoch int32) (*restoredOffsets, error) {
	if epochs.LeaderEpoch == 0 {
		return nil, errors.New("the cluster was never restored or recovered, or only by a release that recorded no offsets for it")
	}
	epoch = cmp.Or(epoch, epochs.LeaderEpoch)
	result := &restoredOffsets{Restore: restoreOf(epoch), Restores: knownRestores(epochs), Partitions: []restoredPartition{}}
	// A partition omits an epoch in which it got no records, so any earlier epoch may belong to a restore.
	if epoch > epochs.LeaderEpoch {
		return nil, cli.Usagef("--epoch: these partitions have no leader epoch %d; select one of: %s",
			epoch, strings.Join(lists.Map(result.Restores, pastRestore.String), ", "))
	}
	names := map[store.TopicID]string{}
	for _, t := range topics {
		names[t.TopicID] = t.TopicName
	}
	for _, log := range epochs.Responses {
		// A log omits an epoch in which it got no records, so the next epoch has the same start offset. A log that was created after the
		// restore has its first epoch at its first offset.
		gap, ok := log.LeaderEpochs.GapOf(epoch)
		if !ok {
			return nil, fmt.Errorf("partition %d of topic %s does not have the leader epoch %d, because the recovery was interrupted",
				log.Partition, names[log.TopicID], epoch)
		}
		result.Partitions = append(result.Partitions, restoredPartition{
			TopicName: names[log.TopicID], TopicID: log.TopicID, Partition: log.Partition,
			RestoredEndOffset: gap.From, GapEndOffset: gap.To, LogStartOffset: log.LogStartOffset, HighWatermark: log.HighWatermark,
		})
	}
	return result, nil
}

// knownRestores returns the restores of which any partition has an epoch, oldest first.
func knownRestores(epochs *api.GetLeaderEpochsResponse) []pastRestore {
	known := map[int32]bool{epochs.LeaderEpoch: true}
	for _, log := range epochs.Responses {
		for _, epoch := range log.LeaderEpochs.Restores() {
			known[epoch] = true
		}
	}
	return lists.Map(slices.Sorted(maps.Keys(known)), restoreOf)
}

func restoreOf(epoch int32) pastRestore { return pastRestore{epoch, leaderepoch.BeganAt(epoch)} }

// String returns the leader epoch, with the time if that is known.
func (r pastRestore) String() string {
	if r.RestoredAt < 0 {
		return fmt.Sprint(r.LeaderEpoch)
	}
	return fmt.Sprintf("%d (%s)", r.LeaderEpoch, output.Time(r.RestoredAt))
}

func (r *restoredOffsets) print(p *output.Printer) {
	p.Linef("end offsets at the restore with leader epoch %s", r.Restore)
	for _, other := range r.Restores {
		switch {
		case other.LeaderEpoch < r.Restore.LeaderEpoch:
			p.Linef("earlier restore: --epoch %s", other)
		case other.LeaderEpoch > r.Restore.LeaderEpoch:
			p.Linef("later restore: --epoch %s", other)
		}
	}
	p.Line("")
	for _, partition := range r.Partitions {
		p.Row(partition.TopicName, partition.Partition, partition.RestoredEndOffset, partition.GapEndOffset,
			partition.LogStartOffset, partition.HighWatermark)
	}
	p.Table("TOPIC", "PARTITION", "RESTORED END", "GAP END", "START NOW", "END NOW")
}
