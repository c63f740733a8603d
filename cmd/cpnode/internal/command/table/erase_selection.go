package table

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/input"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/internal/base/textfile"
)

const maxSelectionBytes = 64 << 20

// selection has the flags that say which rows are erased. No message quotes a key or a value, since those are personal data.
type selection struct {
	keys, columns, values []string
	file, keyFormat       string
}

// sought is a key or a value, with the places where the user has given it.
type sought struct {
	text  string
	lines []int64 // of the file
	flags []int64 // its positions among --key or --value, from 1
	rows  int64
}

func (f *selection) addFlags(c *cobra.Command) {
	c.Flags().StringArrayVar(&f.keys, "key", nil, "erase the rows with this `KEY`; can be repeated")
	c.Flags().StringVar(&f.keyFormat, "key-format", textKeys, "how keys are written: "+strings.Join(keyFormats, ", "))
	c.Flags().StringArrayVar(&f.columns, "column", nil, "search for the values in the column at this `PATH`; can be repeated")
	c.Flags().StringArrayVar(&f.values, "value", nil, "erase the rows that have this `VALUE` in a --column; can be repeated")
	c.Flags().StringVarP(&f.file, "file", "f", "", "a `FILE` with a key on each line, or with --column a value; - is standard input")
}

func (f *selection) check(cmd *cobra.Command) error {
	hasEmptyFile := cmd.Flags().Changed("file") && f.file == ""
	switch {
	case hasEmptyFile || slices.Contains(slices.Concat(f.keys, f.columns, f.values), ""):
		return cli.Usagef("a --key, --column, --value or --file is empty")
	case !slices.Contains(keyFormats, f.keyFormat):
		return cli.Usagef("--key-format: must be one of %s", strings.Join(keyFormats, ", "))
	case f.keyFormat != textKeys && len(f.columns) > 0:
		return cli.Usagef("--key-format: cannot be combined with --column")
	case len(f.keys) > 0 && len(f.columns)+len(f.values) > 0:
		return cli.Usagef("--key: cannot be combined with --column or --value; run the command once for each")
	case len(f.values) > 0 && len(f.columns) == 0:
		return cli.Usagef("--value: needs --column; `%s table describe` lists the columns", cli.Program)
	case len(f.keys)+len(f.values) > 0 || f.file != "":
		return nil
	case len(f.columns) > 0:
		return cli.Usagef("--column: needs --value or --file")
	}
	return cli.Usagef("--key, --column or --file is required")
}

// read returns the keys or values, each once.
func (f *selection) read(ctx context.Context, cmd *cobra.Command) (all []*sought, _ error) {
	byText := map[string]*sought{}
	find := func(given string) (*sought, error) {
		text, err := decodeKey(f.keyFormat, given)
		if err == nil && byText[text] == nil {
			byText[text] = &sought{text: text}
			all = append(all, byText[text])
		}
		return byText[text], err
	}
	for i, given := range slices.Concat(f.keys, f.values) {
		s, err := find(given)
		if err != nil {
			return nil, cli.Usagef("--key: number %d %v", i+1, err)
		}
		s.flags = append(s.flags, int64(i+1))
	}
	if f.file == "" {
		return all, nil
	}
	lines, err := readLines(ctx, cmd, f.file)
	if err != nil {
		return nil, fmt.Errorf("--file %s: %w", f.file, err)
	}
	warnOfOddLines(cmd, slices.DeleteFunc(slices.Clone(lines), isBlank))
	for i, line := range lines {
		if isBlank(line) {
			continue
		}
		s, err := find(line)
		if err != nil {
			return nil, fmt.Errorf("--file %s: line %d %w", f.file, i+1, err)
		}
		s.lines = append(s.lines, int64(i+1))
	}
	return all, nil
}

func isBlank(line string) bool { return strings.TrimSpace(line) == "" }

// readLines returns the lines of a file that is not blank, however an editor or a shell has saved them.
func readLines(ctx context.Context, cmd *cobra.Command, path string) ([]string, error) {
	from := cmd.InOrStdin()
	if path != "-" {
		file, err := os.Open(path)
		if err != nil {
			return nil, errors.Unwrap(err)
		}
		defer file.Close() //nolint:errcheck // it is only read
		from = file
	}
	text, err := input.Await(ctx, func() (string, error) { return readText(from) })
	if isBlank(text) {
		return nil, cmp.Or(err, textfile.ErrEmpty)
	}
	return textfile.Lines(text), err
}

func readText(from io.Reader) (string, error) {
	data, err := io.ReadAll(io.LimitReader(from, maxSelectionBytes+1))
	if err != nil {
		return "", err
	}
	if len(data) > maxSelectionBytes {
		return "", fmt.Errorf("is larger than %s; split it", output.Size(maxSelectionBytes))
	}
	return string(textfile.Decode(data)), nil
}

// warnOfOddLines names the lines that would silently match no row if they are a mistake. They may as well be meant.
func warnOfOddLines(cmd *cobra.Command, lines []string) {
	if slices.ContainsFunc(lines, func(line string) bool { return strings.TrimSpace(line) != line }) {
		output.Warn(cmd, "some lines begin or end with a space, which counts as a part of the key or value")
	}
	if slices.ContainsFunc(lines, func(line string) bool { return !utf8.ValidString(line) || strings.ContainsRune(line, 0) }) {
		output.Warn(cmd, "some lines are not valid UTF-8, and match only the same bytes")
	}
}
