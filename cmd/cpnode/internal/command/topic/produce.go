package topic

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/admin/kafkaclient"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/input"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
)

var inputFormats = []string{kafkaclient.FormatLines, kafkaclient.FormatJSON, kafkaclient.FormatRaw}

func produceCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "produce NAME",

		SuggestFor: []string{"produce", "write", "publish", "send"},
		Short:      "Write records from standard input to a topic",
		Long: `Writes each line of standard input as a record, with acks=all and idempotence. Keys
are partitioned as by the Java client. The command stops at the first record that
fails, reports how many were written, and exits 1.

A line of JSON has a value, and may have a key, headers, a timestamp and a
partition. A key or value that is not a string is written as its JSON text.
--partition overrides the lines' partitions. If the partition_count that consume
prints differs from the target topic's, the record is partitioned by key.

A record that is too large for a batch is compressed with gzip, unless
--compression is given.

With --schema, each value is JSON, and is written as Avro, Protobuf or JSON in
the format of Confluent's serializers. The subject's latest version is the default.

Requires the permission write on the topic. A missing topic is created only if
the broker has auto.create.topics.enable, as cpnode dev does.`,
		Example: `  echo hello | cpnode topic produce greetings
  cpnode topic produce orders --key-separator : -H source=import < orders.txt
  cpnode topic produce orders --schema orders-value < orders.jsonl
  echo | cpnode topic produce users --key ada --tombstone
  cpnode topic produce images --input-format raw < logo.png
  cpnode topic consume a -e -o json | cpnode topic produce b --input-format json`,
	}
	f, o := connection.AddKafkaFlags(c), kafkaclient.ProduceOptions{}
	c.Flags().StringP("key", "k", "", "key of every record")
	c.Flags().StringVarP(&o.KeySeparator, "key-separator", "K", "",
		`split each line into key and value at the first occurrence of this; \t is a tab`)
	c.Flags().StringArrayP("header", "H", nil, "header of every record, key=value; may be repeated")
	partition := c.Flags().Int32P("partition", "p", -1, "partition to write to; -1 chooses by key")
	c.Flags().BoolVar(&o.KeepPartitions, "keep-partitions", false, "keep the lines' partitions, even if the partition count differs")
	c.Flags().String("timestamp-unit", "", "unit of the lines' timestamps: s, ms, us or ns; default: ms")
	c.Flags().BoolVarP(&o.Tombstones, "tombstone", "Z", false, "write empty values as null")
	c.Flags().StringVar(&o.Format, "input-format", kafkaclient.FormatLines,
		"lines; json, as consume prints it; or raw: all input is one record")
	c.Flags().StringVarP(&o.Compression, "compression", "z", "none", "none, gzip, snappy, lz4 or zstd")
	cli.DurationVar(c, &o.Timeout, "timeout", time.Minute, "fail if no record is acknowledged for this long")
	schemas := addEncodingFlags(c)
	cli.ShowOnlyFlags(c, "key", "key-separator", "header", "partition", "tombstone", "input-format", "schema", "bootstrap-server")
	c.ValidArgsFunction = f.Completion((*kafkaclient.Client).TopicNames, 1)
	cli.CompleteWords(c, "input-format", inputFormats...)
	cli.CompleteWords(c, "timestamp-unit", slices.Sorted(maps.Keys(kafkaclient.TimestampUnits))...)
	cli.CompleteWords(c, "compression", slices.Sorted(maps.Keys(kafkaclient.Codecs))...)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		o.Topic, o.Warn = args[0], func(text string) { output.Warn(cmd, text) }
		if cmd.Flags().Changed("partition") {
			o.Partition = partition
		}
		err := errors.Join(setKeyAndHeaders(cmd, &o.Input), setTimestampUnit(cmd, &o.Input), checkProduce(&o), schemas.check(cmd))
		if err != nil {
			return err
		}
		if !cmd.Flags().Changed("compression") {
			o.Compression = ""
		}
		err = f.Run(cmd, func(ctx context.Context, s *connection.KafkaSession) error {
			if err := schemas.setEncoders(ctx, s, &o.Input); err != nil {
				return err
			}
			if o.Format == kafkaclient.FormatJSON {
				closeRegistry := checkCopiedSchemas(ctx, s, *schemas.registry, &o.Input)
				defer closeRegistry()
			}
			stopLooking := warnOfMissingSchemas(ctx, s, *schemas.registry, &o)
			defer stopLooking()
			return produce(ctx, s, o)
		})
		if err != nil && o.Format == kafkaclient.FormatJSON && readsPipe(cmd) {
			output.Warn(cmd,
				fmt.Sprintf("if the input is from consume --group, that group has also committed the records that were not written: "+
					"move it back with `%s group reset` before you try again", cli.Program))
		}
		return err
	}
	return c
}

func readsPipe(cmd *cobra.Command) bool {
	file, isFile := cmd.InOrStdin().(*os.File)
	if !isFile {
		return false
	}
	info, err := file.Stat()
	return err == nil && info.Mode()&os.ModeNamedPipe != 0
}

func setKeyAndHeaders(cmd *cobra.Command, in *kafkaclient.Input) error {
	if key := cmd.Flags().Lookup("key"); key.Changed {
		in.Key = []byte(key.Value.String())
	}
	in.KeySeparator = strings.ReplaceAll(in.KeySeparator, `\t`, "\t")
	headers, err := cmd.Flags().GetStringArray("header")
	for _, h := range headers {
		i := strings.IndexAny(h, "=:") // rpk and kafkactl have the colon
		if i < 1 {
			return cli.Usagef("--header: %q is not key=value", h)
		}
		in.Headers = append(in.Headers, kgo.RecordHeader{Key: h[:i], Value: []byte(h[i+1:])})
	}
	return err
}

func setTimestampUnit(cmd *cobra.Command, in *kafkaclient.Input) error {
	flag := cmd.Flags().Lookup("timestamp-unit")
	unit, known := kafkaclient.TimestampUnits[flag.Value.String()]
	if flag.Changed && !known {
		return cli.Usagef("--timestamp-unit: %q is not s, ms, us or ns", flag.Value)
	}
	in.TimestampUnit = unit
	return nil
}

func checkProduce(o *kafkaclient.ProduceOptions) error {
	switch _, codec := kafkaclient.Codecs[o.Compression]; {
	case !slices.Contains(inputFormats, o.Format):
		return cli.Usagef("--input-format: %q is not lines, json or raw", o.Format)
	case !codec:
		return cli.Usagef("--compression: %q is not none, gzip, snappy, lz4 or zstd", o.Compression)
	case o.KeySeparator != "" && o.Key != nil:
		return cli.Usagef("--key, --key-separator: use only one of them")
	case o.KeySeparator != "" && o.Format != kafkaclient.FormatLines:
		return cli.Usagef("--key-separator: requires --input-format lines")
	case (o.KeepPartitions || o.TimestampUnit != 0) && o.Format != kafkaclient.FormatJSON:
		return cli.Usagef("--keep-partitions, --timestamp-unit: require --input-format json")
	case o.KeepPartitions && o.Partition != nil:
		return cli.Usagef("--keep-partitions, --partition: use only one of them")
	case o.Partition != nil && *o.Partition < -1:
		return cli.Usagef("--partition: must be >= 0, or -1 to choose by key")
	case o.Timeout < time.Second:
		return cli.Usagef("--timeout: must be at least 1s")
	}
	return nil
}

func produce(ctx context.Context, s *connection.KafkaSession, o kafkaclient.ProduceOptions) error {
	if input.Terminal(s.Cmd) != nil {
		fmt.Fprintln(s.Cmd.ErrOrStderr(), "Reading from the terminal. Press Ctrl-D to finish.")
	}
	done, err := s.Produce(ctx, s.Cmd.InOrStdin(), o)
	if done == nil {
		return err
	}
	return errors.Join(err, s.Print(done, func(p *output.Printer) {
		text := fmt.Sprintf("%s written to %s", output.Counted(done.Records, "record"), done.Topic)
		if len(done.Partitions) > 1 {
			text += ", in " + output.Counted(len(done.Partitions), "partition")
		} else if done.Records > 0 {
			text += fmt.Sprintf(", partition %d, %s", done.Partitions[0].Partition, offsetRange(done.Partitions[0]))
		}
		if done.Failed > 0 {
			text += fmt.Sprintf("; %d failed", done.Failed)
		}
		p.Line(text)
	}))
}

func offsetRange(p kafkaclient.ProducedPartition) string {
	if p.Records == 1 {
		return fmt.Sprintf("offset %d", p.FirstOffset)
	}
	return fmt.Sprintf("offsets %d to %d", p.FirstOffset, p.LastOffset)
}
