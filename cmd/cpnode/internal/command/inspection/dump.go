package inspection

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/nodefiles"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/replay"
	"github.com/cpnode/cpnode/internal/base/release"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// DumpCommand returns `cpnode dump`.
func DumpCommand() *cobra.Command {
	var log, state, secrets bool
	var outputFormat, file string
	c := &cobra.Command{
		Use:   "dump DIR [--state | --log]",
		Short: "Dump a stopped node's state or raft log as JSON lines",
		Long: `Writes one JSON object per line, starting with a header. With --state (the default)
the command dumps every row of the state, decoded; with --log, every raft log
entry, both decoded and as raw bytes. It changes nothing. cpnode replay accepts a
dumped log. Password and token hashes, and the records in a log, are omitted unless
--with-secrets is set. A state dump never includes records.`,
		Example: `  cpnode dump cpnode-data > state.jsonl
  cpnode dump cpnode-data --log --with-secrets --file log.jsonl && cpnode replay log.jsonl`,
	}
	c.Flags().BoolVar(&state, "state", false, "dump the state")
	c.Flags().BoolVar(&log, "log", false, "dump the raft log")
	c.Flags().BoolVar(&secrets, "with-secrets", false, "include password and token hashes, and the records in a log")
	c.Flags().StringVarP(&outputFormat, "output", "o", "", "json (one object per line) or text; any other value is treated as --file")
	c.Flags().StringVar(&file, "file", "", "write to this new file instead of standard output")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		d := dumpState
		if log && state {
			return cli.Usagef("--state, --log: use only one of them")
		}
		if log {
			d = dumpLog
		}
		if format := output.Format(outputFormat); format != "" && format != output.JSON && format != output.Text {
			if file != "" {
				return cli.Usagef("--file, --output: %s and %s are both files", file, outputFormat)
			}
			file = outputFormat
		}
		if backup, err := isBackup(args[0]); err == nil && backup {
			return fmt.Errorf("%s is a backup; dump needs a data directory, which `%s restore %[1]s --data-dir DIR --node-id "+
				"NAME` creates from it", args[0], cli.Program)
		}
		run := func(w io.Writer) error {
			lines := newDumpWriter(w, cmd.ErrOrStderr())
			if output.Format(outputFormat) == output.Text {
				lines.json.SetIndent("", "  ")
			}
			return nodefiles.ExplainDamage(errors.Join(d(cmd.Context(), args[0], lines, secrets), lines.close()))
		}
		if file == "" || file == "-" {
			return run(cmd.OutOrStdout())
		}
		return writeNewFile(file, run)
	}
	return c
}

// writeNewFile keeps nothing of a file that could not be written whole.
func writeNewFile(path string, write func(io.Writer) error) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s exists: choose another file, or remove it", path)
	}
	if err != nil {
		return err
	}
	if err := errors.Join(write(f), f.Close()); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return nil
}

func dumpHeader(of string) replay.Header {
	return replay.Header{Dump: of, Format: replay.DumpFormat, Release: release.Version()}
}

// stateHead is the first line of a dumped state.
type stateHead struct {
	replay.Header
	raftnode.StateDump
}

func dumpLog(ctx context.Context, dir string, lines *dumpWriter, secrets bool) error {
	lines.what = "entries"
	return raftnode.DumpLog(ctx, store.Child{}, dir, func(l raftnode.LogDump) error {
		if l.LastIndex > 0 {
			lines.total = int64(l.LastIndex - l.FirstIndex + 1)
		}
		return lines.json.Encode(replay.LogHeader{Header: dumpHeader(replay.DumpOfLog), LogDump: l})
	}, func(e raftnode.LogEntry) error {
		if !secrets {
			if err := e.HideSecrets(); err != nil {
				return err
			}
		}
		return lines.line(e)
	})
}

func dumpState(ctx context.Context, dir string, lines *dumpWriter, secrets bool) error {
	lines.what = "rows"
	return raftnode.DumpState(ctx, store.Child{}, dir, func(s raftnode.StateDump) error {
		return lines.json.Encode(stateHead{dumpHeader(replay.DumpOfState), s})
	}, func(r store.Row) error {
		if !secrets {
			r.HideSecrets()
		}
		return lines.line(r)
	})
}

// dumpWriter writes lines, and shows how far it has come.
type dumpWriter struct {
	out     *bufio.Writer
	json    *json.Encoder
	show    func(step string)
	what    string
	written int64
	total   int64 // 0: not known
	began   time.Time
}

func newDumpWriter(w, progress io.Writer) *dumpWriter {
	out := bufio.NewWriterSize(w, 1<<20)
	d := &dumpWriter{out: out, json: json.NewEncoder(out), show: output.ProgressOn(progress), began: time.Now()}
	d.json.SetEscapeHTML(false)
	d.show("checking")
	return d
}

// showEvery is how many lines are written between two looks at the progress.
const showEvery = 4096

func (d *dumpWriter) line(v any) error {
	d.written++
	if d.written%showEvery == 0 {
		d.show(output.ProgressText(d.written, d.total, d.what, time.Since(d.began)))
	}
	return d.json.Encode(v)
}

func (d *dumpWriter) close() error {
	d.show("")
	return d.out.Flush()
}
