package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"
	"text/tabwriter"

	"github.com/mattn/go-isatty"
	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/internal/safetext"
	"github.com/cpnode/cpnode/internal/words"
)

// outputFormat is the flag -o: text for people or JSON for scripts.
type outputFormat string

const (
	outputText outputFormat = "text"
	outputJSON outputFormat = "json"
)

func addOutputFlag(c *cobra.Command) *outputFormat {
	o := outputText
	c.Flags().VarP(&o, "output", "o", "output format: text or json")
	completeWords(c, "output", string(outputText), string(outputJSON))
	return &o
}

// Set takes text or json.
func (o *outputFormat) Set(text string) error {
	if f := outputFormat(text); f == outputText || f == outputJSON {
		*o = f
		return nil
	}
	return fmt.Errorf("%q is not text or json", text)
}

// String is the format's name.
func (o *outputFormat) String() string { return string(*o) }

// Type names the flag's value in help.
func (o *outputFormat) Type() string { return "format" }

// print writes v as JSON, or what text prints.
func (o *outputFormat) print(cmd *cobra.Command, v any, text func(*printer)) error {
	if *o == outputJSON {
		return indented(cmd.OutOrStdout()).Encode(v)
	}
	p := printer{w: cmd.OutOrStdout()}
	text(&p)
	return p.err
}

func indented(w io.Writer) *json.Encoder {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e
}

// printer writes for people, and keeps the first error. Clients choose names, keys and config values, so it
// escapes whatever a terminal would act on. Only the format of linef can break a line.
type printer struct {
	w    io.Writer
	err  error
	rows [][]string // of the next table
}

func (p *printer) line(text string) { p.linef("%s", text) }

func (p *printer) linef(format string, args ...any) {
	safe := make([]any, len(args))
	for i, arg := range args {
		safe[i] = escaped{arg}
	}
	if p.err == nil {
		_, p.err = fmt.Fprintf(p.w, format+"\n", safe...)
	}
}

// escaped formats an argument as fmt would, and makes the result printable.
type escaped struct{ value any }

// Format implements fmt.Formatter.
func (e escaped) Format(f fmt.State, verb rune) {
	fmt.Fprint(f, printable(fmt.Sprintf(fmt.FormatString(f, verb), e.value)))
}

func printable(text string) string { return safetext.Printable(text) }

// printableLines is printable for an error, which may have several lines and quote a URL. Whoever puts a client's text
// into an error escapes its line breaks.
func printableLines(text string) string {
	return strings.Join(nameEach(strings.Split(safetext.WithoutCredentials(text), "\n"), printable), "\n")
}

// row adds a row to the next table.
func (p *printer) row(cells ...any) { p.rows = append(p.rows, texts(cells)) }

func texts[T any](items []T) []string {
	return nameEach(items, func(item T) string { return fmt.Sprint(item) })
}

// table writes the rows so far under a header in columns.
func (p *printer) table(header ...string) {
	if p.err != nil {
		return
	}
	t := tabwriter.NewWriter(p.w, 0, 0, 2, ' ', 0)
	for _, row := range append([][]string{header}, p.rows...) {
		fmt.Fprintln(t, strings.TrimRight(strings.Join(nameEach(row, printable), "\t"), "\t"))
	}
	p.rows, p.err = nil, t.Flush()
}

// tableOr is table, and without rows a line that says what there is none of, and how to
// get some.
func (p *printer) tableOr(none string, header ...string) {
	if len(p.rows) == 0 {
		p.line(none)
		return
	}
	p.table(header...)
}

// isTerminal says whether a person watches w, who wants to see progress.
func isTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && isatty.IsTerminal(f.Fd())
}

func counted[N int | int64](n N, noun string) string { return words.Counted(n, noun) }

// at shows a time of the wire, Unix milliseconds; - for none.
func at(ms int64) string { return knownAs(ms, words.Time(ms)) }

// size shows bytes for people.
func size(bytes int64) string { return words.Size(bytes) }

// duration shows seconds in their two largest units, rounded up: 45s, 2m1s, 3h20m, 9d4h.
func duration(seconds int64) string {
	minutes, hours := (seconds+59)/60, (seconds+3599)/3600
	switch {
	case seconds < 60:
		return fmt.Sprintf("%ds", seconds)
	case seconds < 3600:
		return fmt.Sprintf("%dm%ds", seconds/60, seconds%60)
	case minutes < 24*60:
		return fmt.Sprintf("%dh%dm", minutes/60, minutes%60)
	}
	return fmt.Sprintf("%dd%dh", hours/24, hours%24)
}

func warn(cmd *cobra.Command, text string) {
	fmt.Fprintln(cmd.ErrOrStderr(), "warning:", printable(safetext.WithoutCredentials(text)))
}

// known shows a number, - for one that is not known.
func known(n int64) string { return knownAs(n, n) }

func knownAs(n int64, shown any) string {
	if n < 0 {
		return "-"
	}
	return fmt.Sprint(shown)
}

// warnOfEach prints the warnings of a library. The commands that they suggest name the program as it was called.
func warnOfEach(cmd *cobra.Command, warnings []string) {
	for _, text := range warnings {
		warn(cmd, strings.ReplaceAll(text, "`cpnode ", "`"+program+" "))
	}
}
