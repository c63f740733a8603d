package topic

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/admin/kafkaclient"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/guard"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/remedy"
)

// resendTimeout is how long the record may wait for its acknowledgement.
const resendTimeout = time.Minute

func resendCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "resend NAME --partition N --offset N",
		Short: "Write a record again, or return a dead-letter record to its topic",
		Long: `Writes one record again, with its exact key, value and headers, and the current time.
By default, the record goes to the topic and partition that it came from. A
dead-letter record of a share group, Connect or Streams goes to the original topic and
partition. In another topic, the key chooses the partition, with the Java client's
murmur2 hash. librdkafka's default hash differs, so use --to-partition for a topic
that such producers write.

For a dead-letter record, the command sends the original record that it refers to,
because a share group's dead-letter record has none of the producer's headers, and may
have no key and value. If the original is deleted or may not be read, the command warns
and sends the dead-letter record's copy, or fails if there is no copy. With --to, any
other topic gets the dead-letter record itself. --original and --copy choose explicitly.

Requires the permission read on the record's topic, and write on the target.`,
		Example: `  cpnode topic resend dlq.jobs --partition 0 --offset 3
  cpnode topic resend orders --partition 2 --offset 1500 --to orders-test --dry-run`,
	}
	f := connection.AddKafkaFlags(c)
	yes := guard.AddYesFlag(c)
	var o kafkaclient.ResendOptions
	c.Flags().Int32VarP(&o.Partition, "partition", "p", 0, "partition of the record")
	c.Flags().Int64Var(&o.Offset, "offset", 0, "offset of the record")
	c.Flags().StringVar(&o.To, "to", "", "write to this `topic` instead")
	toPartition := c.Flags().Int32("to-partition", 0, "write to this `partition` instead")
	c.Flags().BoolVar(&o.Original, "original", false, "send the original of this dead-letter record, or fail")
	c.Flags().BoolVar(&o.Copy, "copy", false, "send this dead-letter record itself instead of its original")
	dryRun := c.Flags().Bool("dry-run", false, "show the record and the target without writing")
	c.ValidArgsFunction = f.Completion((*kafkaclient.Client).TopicNames, 1)
	cli.CompleteFlagWith(c, "to", f.Completion((*kafkaclient.Client).TopicNames, 2))
	c.RunE = func(cmd *cobra.Command, args []string) error {
		o.Topic = args[0]
		switch given := cmd.Flags().Changed; {
		case !given("partition") || !given("offset"):
			return cli.Usagef("--partition, --offset: are required; `%s topic consume --print partition,offset,value` shows them",
				cli.Program)
		case o.Partition < 0 || o.Offset < 0:
			return cli.Usagef("--partition, --offset: must be >= 0")
		case given("to") && o.To == "":
			return cli.Usagef("--to: must not be empty")
		case *toPartition < 0:
			return cli.Usagef("--to-partition: must be >= 0")
		case given("to-partition"):
			o.ToPartition = toPartition
		}
		return f.Run(cmd, func(ctx context.Context, s *connection.KafkaSession) error { return resend(ctx, s, o, *dryRun, *yes) })
	}
	return c
}

func resend(ctx context.Context, s *connection.KafkaSession, o kafkaclient.ResendOptions, dryRun, yes bool) error {
	plan, err := s.PlanResend(ctx, o)
	if err != nil {
		return err
	}
	remedy.Warn(s.Cmd, plan.Warnings)
	if dryRun || !yes {
		preview := output.Printer{Out: s.Cmd.ErrOrStderr()}
		for _, row := range plan.Preview() {
			preview.Linef("  %s: %s", row[0], row[1])
		}
	}
	if dryRun {
		return s.Print(plan, func(p *output.Printer) {
			p.Linef("dry run: the record at %s would be resent to topic %s", plan.Source, plan.To.Topic)
		})
	}
	if err := guard.Confirm(s.Cmd, yes, plan.Question()); err != nil {
		return err
	}
	if err := s.ApplyResend(ctx, plan, resendTimeout); err != nil {
		return err
	}
	return s.Print(plan, func(p *output.Printer) { p.Linef("resent the record at %s as %s", plan.Source, plan.To) })
}
