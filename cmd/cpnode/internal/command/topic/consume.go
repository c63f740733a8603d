package topic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/admin/kafkaclient"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/lists"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/topicinfo"
	"github.com/cpnode/cpnode/registry/serde"
)

const recordFieldNames = "topic, partition, offset, timestamp, key, headers, value, key-schema, value-schema"

func consumeCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "consume NAME",

		SuggestFor: []string{"consume", "read", "tail", "cat"},
		Short:      "Print the records of a topic",
		Long: `Prints each record's value on a line, and waits for more until Ctrl-C. Control
characters are escaped on a terminal only. -o json prints one object per record,
with base64 for data that is not UTF-8. Records of open and aborted transactions
are skipped. With --until, times select records by timestamp, in any order.

Keys and values with a schema are printed as JSON, unless --raw is given. -o json
keeps their bytes, and adds value_json and value_schema, and the same for the key.
Data that cannot be decoded is printed unchanged, with the reason on standard
error. If the registry is configured only in --command-config, piped output is not
decoded unless --decode is given. --key-format and --value-format decode numbers
written by Kafka's serializers instead.

With --group, the command continues from the group's offsets, and commits exactly
the records that it has printed. With --share-group it acknowledges those records.
Requires the permission read on the topic, and on the group.

` + topicinfo.PositionHelp,
		Example: `  cpnode topic consume greetings --exit
  cpnode topic consume orders --offset -2h --until -1h --print timestamp,key,value
  cpnode topic consume word-counts --print key,value --value-format long
  cpnode topic consume orders --partitions 2 --offset 1500 -n 1 -o json
  cpnode topic consume orders --group billing -n 100
  cpnode topic consume jobs --share-group workers -n 1 --acknowledge reject
  cpnode topic consume orders -b kafka:9093 --command-config client.properties`,
	}
	f, o := connection.AddKafkaFlags(c), kafkaclient.ConsumeOptions{}
	from := c.Flags().String("offset", "start", "position to start at; with a group, only in partitions without a committed offset")
	until := c.Flags().String("until", "", "position to stop before, in each partition; implies --exit")
	cli.DurationVar(c, &o.Lateness, "lateness", time.Hour, "how long after the time of --until records of the range may have been written")
	fields := c.Flags().StringSlice("print", []string{"value"}, "fields to print, separated by tabs: "+recordFieldNames)
	c.Flags().Int64VarP(&o.Count, "num", "n", 0, "stop after this many records")
	c.Flags().BoolVarP(&o.UntilEnd, "exit", "e", false, "stop at the current end of the topic")
	c.Flags().StringVarP(&o.Group, "group", "g", "", "consume as a member of this consumer group")
	c.Flags().Int32SliceVarP(&o.Partitions, "partitions", "p", nil, "partitions to read, such as 0,2")
	c.Flag("partitions").DefValue = "all"
	c.Flags().BoolVar(&o.ReadCommitted, "read-committed", true, "skip records of open and aborted transactions")
	raw := c.Flags().Bool("raw", false, "do not decode keys and values that have a schema")
	decode := c.Flags().Bool("decode", false, "decode piped output too, using the registry in --command-config")
	keyFormat := c.Flags().String("key-format", automaticFormat, "decode keys as: auto, integer, long or double")
	valueFormat := c.Flags().String("value-format", automaticFormat, "decode values as: auto, integer, long or double")
	share := addShareFlags(c, f)
	registry, decoder := connection.AddRegistryFlag(c), &RecordDecoder{warned: map[string]bool{}}
	cli.ShowOnlyFlags(c, "offset", "until", "print", "num", "exit", "group", "share-group", "partitions",
		"value-format", "raw", "output", "bootstrap-server")
	for _, flag := range []string{"key-format", "value-format"} {
		cli.CompleteWords(c, flag, append(lists.Map(numberFormats, func(f numberFormat) string { return f.name }), automaticFormat)...)
	}
	c.ValidArgsFunction = f.Completion((*kafkaclient.Client).TopicNames, 1)
	cli.CompleteFlagWith(c, "group", f.Completion((*kafkaclient.Client).GroupIDs, 2))
	cli.CompleteWords(c, "offset", "start", "end")
	cli.CompleteWords(c, "print", strings.Split(recordFieldNames, ", ")...)
	c.RunE = func(cmd *cobra.Command, args []string) (err error) {
		o.Topic, o.Warn = args[0], func(text string) { output.Warn(cmd, text) }
		decoder.warn = o.Warn
		err = cmp.Or(setRange(cmd, &o, *from, *until), share.check(cmd),
			decoder.setFormat(serde.Key, *keyFormat), decoder.setFormat(serde.Value, *valueFormat))
		if err != nil {
			return err
		}
		o.Format, err = RecordFormat(*f.Output, *fields, output.IsTerminal(cmd.OutOrStdout()), decoder)
		if err != nil {
			return err
		}
		if *raw && *decode {
			return cli.Usagef("--raw, --decode: use only one of them")
		}
		decoder.requested = *decode || *registry != "" || slices.Contains(*fields, "key-schema") || slices.Contains(*fields, "value-schema")
		decoder.keepsBytes = *f.Output == output.JSON
		if err := checkConsume(cmd, &o, *f.Output); err != nil {
			return err
		}
		return f.Run(cmd, func(ctx context.Context, s *connection.KafkaSession) error {
			if !*raw {
				closeRegistry, err := decoder.open(ctx, s, *registry)
				if err != nil {
					return err
				}
				defer closeRegistry()
			}
			return consume(ctx, s, o, share)
		})
	}
	return c
}

// setRange applies --offset and --until.
func setRange(cmd *cobra.Command, o *kafkaclient.ConsumeOptions, from, until string) (err error) {
	now := time.Now()
	if o.From, err = kafkaclient.ParsePosition(from, now); err != nil {
		return cli.Usagef("--offset: %w", err)
	}
	if !cmd.Flags().Changed("until") {
		return nil
	}
	end, err := kafkaclient.ParsePosition(until, now)
	if err != nil {
		return cli.Usagef("--until: %w", err)
	}
	if end.Precedes(o.From) {
		return cli.Usagef("--until: %s is before --offset %s", until, from)
	}
	o.Until = &end
	o.UntilEnd = true
	return nil
}

func checkConsume(cmd *cobra.Command, o *kafkaclient.ConsumeOptions, format output.Format) error {
	switch given := cmd.Flags().Changed; {
	case given("num") && o.Count < 1:
		return cli.Usagef("--num: must be > 0")
	case given("group") && o.Group == "":
		return cli.Usagef("--group: must not be empty")
	case o.Group != "" && len(o.Partitions) > 0:
		return cli.Usagef("--group, --partitions: use only one of them; a group assigns the partitions")
	case given("lateness") && (o.Until == nil || o.Group != ""):
		return cli.Usagef("--lateness: requires --until, and does not apply to a group")
	case given("print") && format == output.JSON:
		return cli.Usagef("--print: applies to text; -o json has all fields")
	case given("offset") && o.Group != "":
		output.Warn(cmd, fmt.Sprintf("--offset applies only where group %s has no committed offset; `%s group reset` moves its offsets",
			o.Group, cli.Program))
	}
	return nil
}

// consume ends quietly when the reader of its pipe does, as `head` does. SIGPIPE would end it without leaving the group.
func consume(ctx context.Context, s *connection.KafkaSession, o kafkaclient.ConsumeOptions, share *shareFlags) error {
	pipe := make(chan os.Signal, 1)
	signal.Notify(pipe, syscall.SIGPIPE)
	defer signal.Stop(pipe)
	if share.group != "" {
		return share.consume(ctx, s, o)
	}
	if err := s.Consume(ctx, s.Cmd.OutOrStdout(), o); !errors.Is(err, syscall.EPIPE) {
		return err
	}
	if o.Group != "" {
		output.Warn(s.Cmd,
			fmt.Sprintf("the reader of the pipe has exited, and group %s has committed all records written to the pipe, whether "+
				"they were read or not; `%s group reset` moves the group back", o.Group, cli.Program))
	}
	return nil
}

var recordFields = map[string]func(*kgo.Record) []byte{
	"topic":     func(r *kgo.Record) []byte { return []byte(r.Topic) },
	"partition": func(r *kgo.Record) []byte { return strconv.AppendInt(nil, int64(r.Partition), 10) },
	"offset":    func(r *kgo.Record) []byte { return strconv.AppendInt(nil, r.Offset, 10) },
	"timestamp": func(r *kgo.Record) []byte {
		return time.UnixMilli(kafkaclient.TimestampMillis(r)).UTC().AppendFormat(nil, "2006-01-02T15:04:05.000Z")
	},
	"key":   func(r *kgo.Record) []byte { return r.Key },
	"value": func(r *kgo.Record) []byte { return r.Value },
	"headers": func(r *kgo.Record) []byte {
		return []byte(strings.Join(lists.Map(r.Headers, func(h kgo.RecordHeader) string { return h.Key + "=" + string(h.Value) }), ","))
	},
}

// RecordFormat leaves the bytes of a record as they are, except on a terminal, which would act on some of them.
func RecordFormat(format output.Format, names []string, terminal bool, d *RecordDecoder) (kafkaclient.Format, error) {
	if format == output.JSON && terminal {
		return func(line []byte, r *kgo.Record, partitions int) []byte {
			return appendPrintableJSON(line, d.appendJSON(nil, r, partitions))
		}, nil
	}
	if format == output.JSON {
		return d.appendJSON, nil
	}
	if len(names) == 0 {
		names = []string{""}
	}
	for _, name := range names {
		if !slices.Contains(strings.Split(recordFieldNames, ", "), name) {
			return nil, cli.Usagef("--print: %q is not one of %s", name, recordFieldNames)
		}
	}
	return func(line []byte, r *kgo.Record, _ int) []byte {
		for _, name := range names {
			switch field := d.field(name, r); {
			case !terminal:
				line = append(line, field...)
			case field == nil:
				line = append(line, "<null>"...)
			default:
				line = append(line, output.Printable(string(field))...)
			}
			line = append(line, '\t')
		}
		return append(line[:len(line)-1], '\n')
	}, nil
}

// appendPrintableJSON also escapes what JSON allows in a string and a terminal acts on, such as C1 controls.
func appendPrintableJSON(line, object []byte) []byte {
	for _, r := range string(object) {
		if unicode.IsGraphic(r) || r == '\n' {
			line = utf8.AppendRune(line, r)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			line = fmt.Appendf(line, `\u%04x`, unit)
		}
	}
	return line
}
