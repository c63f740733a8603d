package topic

import (
	"context"
	"errors"
	"maps"
	"slices"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/admin/kafkaclient"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
)

// shareFlags are the flags with which consume joins a share group.
type shareFlags struct{ group, acknowledge string }

func addShareFlags(c *cobra.Command, kafka *connection.KafkaFlags) *shareFlags {
	f := &shareFlags{}
	c.Flags().StringVar(&f.group, "share-group", "", "consume as a member of this share group")
	c.Flags().StringVar(&f.acknowledge, "acknowledge", "accept", "with --share-group: accept, release or reject the printed records")
	cli.CompleteFlagWith(c, "share-group", kafka.Completion((*kafkaclient.Client).GroupIDs, 2))
	cli.CompleteWords(c, "acknowledge", slices.Sorted(maps.Keys(kafkaclient.Acknowledgements))...)
	return f
}

func (f *shareFlags) check(cmd *cobra.Command) error {
	given := cmd.Flags().Changed
	switch _, isKnown := kafkaclient.Acknowledgements[f.acknowledge]; {
	case !given("share-group") && given("acknowledge"):
		return cli.Usagef("--acknowledge: requires --share-group")
	case !given("share-group"):
		return nil
	case f.group == "":
		return cli.Usagef("--share-group: must not be empty")
	case !isKnown:
		return cli.Usagef("--acknowledge: %q is not accept, release or reject", f.acknowledge)
	}
	for _, flag := range []string{"group", "offset", "until", "exit", "partitions", "read-committed"} {
		if given(flag) {
			return cli.Usagef("--share-group, --%s: use only one of them; the group's config and state select the records, "+
				"and --num limits them", flag)
		}
	}
	return nil
}

func (f *shareFlags) consume(ctx context.Context, s *connection.KafkaSession, o kafkaclient.ConsumeOptions) error {
	o.Group = f.group
	err := s.ConsumeShared(ctx, s.Cmd.OutOrStdout(), o, kafkaclient.Acknowledgements[f.acknowledge])
	if errors.Is(err, syscall.EPIPE) {
		o.Warn("the reader of the pipe has exited, and all records written to the pipe were acknowledged, whether they were read or not")
		return nil
	}
	return err
}
