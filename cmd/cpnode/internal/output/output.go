// Package output prints results as text or JSON, and warnings and progress beside them. A Printer escapes whatever a terminal
// would act on, because clients choose the names that it shows.
package output

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"
	"text/tabwriter"

	"github.com/mattn/go-isatty"
	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/lists"
	"github.com/cpnode/cpnode/internal/base/safetext"
	"github.com/cpnode/cpnode/internal/base/words"
)

// Format is the flag -o: text for people or JSON for scripts.
type Format string

// The values of -o.
const (
	Text Format = "text"
	JSON Format = "json"
)

// AddFlag gives a command -o.
func AddFlag(c *cobra.Command) *Format {
	o := Text
	c.Flags().VarP(&o, "output", "o", "output format: text or json")
	cli.CompleteWords(c, "output", string(Text), string(JSON))
	return &o
}

// Set takes text or json.
func (o *Format) Set(text string) error {
	if f := Format(text); f == Text || f == JSON {
		*o = f
		return nil
	}
	return fmt.Errorf("%q is not text or json", text)
}

// String is the format's name.
func (o *Format) String() string { return string(*o) }

// Type names the flag's value in help.
func (o *Format) Type() string { return "format" }

// Print writes v as JSON, or what text prints.
func (o *Format) Print(cmd *cobra.Command, v any, text func(*Printer)) error {
	if *o == JSON {
		return Indented(cmd.OutOrStdout()).Encode(v)
	}
	p := Printer{Out: cmd.OutOrStdout()}
	text(&p)
	return p.Err
}

// Indented returns an encoder of JSON as commands print it.
func Indented(w io.Writer) *json.Encoder {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e
}

// Printer writes for people, and keeps the first error. Clients choose names, keys and config values, so it
// escapes whatever a terminal would act on. Only the format of Linef can break a line.
type Printer struct {
	Out  io.Writer
	Err  error      // the first error of writing
	Rows [][]string // of the next table
}

// Line prints one line.
func (p *Printer) Line(text string) { p.Linef("%s", text) }

// Linef formats and prints one line.
func (p *Printer) Linef(format string, args ...any) {
	safe := make([]any, len(args))
	for i, arg := range args {
		safe[i] = escaped{arg}
	}
	if p.Err == nil {
		_, p.Err = fmt.Fprintf(p.Out, format+"\n", safe...)
	}
}

// escaped formats an argument as fmt would, and makes the result printable.
type escaped struct{ value any }

// Format implements fmt.Formatter.
func (e escaped) Format(f fmt.State, verb rune) {
	fmt.Fprint(f, Printable(fmt.Sprintf(fmt.FormatString(f, verb), e.value)))
}

// Printable escapes the characters that a terminal would act on.
func Printable(text string) string { return safetext.Printable(text) }

// PrintableLines is Printable for an error, which may have several lines and quote a URL. Whoever puts a client's text
// into an error escapes its line breaks.
func PrintableLines(text string) string {
	return strings.Join(lists.Map(strings.Split(safetext.WithoutCredentials(text), "\n"), Printable), "\n")
}

// Row adds a row to the next table.
func (p *Printer) Row(cells ...any) { p.Rows = append(p.Rows, lists.Strings(cells)) }

// Table writes the rows so far under a header in columns.
func (p *Printer) Table(header ...string) {
	if p.Err != nil {
		return
	}
	out := bufio.NewWriter(p.Out) // a tabwriter writes each cell and its padding separately
	t := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	for _, row := range append([][]string{header}, p.Rows...) {
		fmt.Fprintln(t, strings.TrimRight(strings.Join(lists.Map(row, Printable), "\t"), "\t"))
	}
	p.Rows = nil
	p.Err = cmp.Or(t.Flush(), out.Flush())
}

// TableOr is Table, and without rows a line that says what there is none of, and how to
// get some.
func (p *Printer) TableOr(none string, header ...string) {
	if len(p.Rows) == 0 {
		p.Line(none)
		return
	}
	p.Table(header...)
}

// IsTerminal says whether a person watches w, who wants to see progress.
func IsTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && isatty.IsTerminal(f.Fd())
}

// Counted shows a number with its noun, in the plural where that is needed.
func Counted[N int | int64](n N, noun string) string { return words.Counted(n, noun) }

// Time shows a time of the wire, Unix milliseconds; - for none.
func Time(ms int64) string { return KnownAs(ms, words.Time(ms)) }

// Size shows bytes for people.
func Size(bytes int64) string { return words.Size(bytes) }

// Duration shows seconds in their two largest units, rounded up: 45s, 2m1s, 3h20m, 9d4h.
func Duration(seconds int64) string {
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

// Warn prints a warning on standard error, without the credentials of URLs.
func Warn(cmd *cobra.Command, text string) {
	fmt.Fprintln(cmd.ErrOrStderr(), "warning:", Printable(safetext.WithoutCredentials(text)))
}

// Known shows a number, - for one that is not known.
func Known(n int64) string { return KnownAs(n, n) }

// KnownAs is Known for a number that is shown in another form.
func KnownAs(n int64, shown any) string {
	if n < 0 {
		return "-"
	}
	return fmt.Sprint(shown)
}

// WarnOfEach prints the warnings of a library. The commands that they suggest name the program as it was called.
func WarnOfEach(cmd *cobra.Command, warnings []string) {
	for _, text := range warnings {
		Warn(cmd, strings.ReplaceAll(text, "`cpnode ", "`"+cli.Program+" "))
	}
}

// OrDash shows - for an empty text.
func OrDash(text string) string { return cmp.Or(text, "-") }

// PrintWarnings prints the warnings of a configuration on standard error, without a prefix.
func PrintWarnings(cmd *cobra.Command, warnings []string) {
	for _, warning := range warnings {
		fmt.Fprintln(cmd.ErrOrStderr(), PrintableLines(warning))
	}
}

// FirstNames is NamesUpTo with the usual limit.
func FirstNames(names []string) string { return NamesUpTo(20, names) }

// NamesUpTo lists at most shown names, and counts the rest.
func NamesUpTo(shown int, names []string) string {
	if len(names) <= shown {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
}
