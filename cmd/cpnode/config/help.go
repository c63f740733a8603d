package config

import (
	"fmt"
	"strings"

	"github.com/spf13/pflag"
)

// FlagHelp lists first the flags that people type, then those of keys that few change, in the groups of the reference.
func FlagHelp(flags *pflag.FlagSet, columns int) string {
	rare := map[string]bool{}
	var groupsText strings.Builder
	for _, g := range groups {
		title := "\n" + g.title + ":\n"
		for _, k := range g.keys {
			f := flags.Lookup(k.Flag())
			if f == nil || k.dashed {
				continue
			}
			rare[f.Name] = true
			groupsText.WriteString(title)
			wrap(&groupsText, "  --"+f.Name+typeOf(f)+" ", "           ", k.Meaning+defaultOf(f), columns)
			title = ""
		}
	}
	first := pflag.NewFlagSet("", pflag.ContinueOnError)
	first.SortFlags = flags.SortFlags
	flags.VisitAll(func(f *pflag.Flag) {
		if !rare[f.Name] {
			first.AddFlag(f)
		}
	})
	return Usages(first, columns) + groupsText.String()
}

// Usages lists flags in pflag's format, but without the suffix [=true|false], which widens the help and repeats on every boolean flag.
func Usages(flags *pflag.FlagSet, columns int) string {
	plain := pflag.NewFlagSet("", pflag.ContinueOnError)
	plain.SortFlags = flags.SortFlags
	flags.VisitAll(func(f *pflag.Flag) {
		shown := *f
		if f.Value.Type() == "bool" {
			shown.Value = struct{ pflag.Value }{f.Value} // hides the method IsBoolFlag, for which pflag adds the suffix
		}
		plain.AddFlag(&shown)
	})
	return plain.FlagUsagesWrapped(columns)
}

func typeOf(f *pflag.Flag) string {
	if f.Value.Type() == "bool" {
		return ""
	}
	return " " + f.Value.Type()
}

// defaultOf leaves out those that say nothing, as pflag does.
func defaultOf(f *pflag.Flag) string {
	switch {
	case f.DefValue == "" || f.DefValue == "0" || f.DefValue == "false":
		return ""
	case f.Value.Type() == "string":
		return fmt.Sprintf(" (default %q)", f.DefValue)
	}
	return " (default " + f.DefValue + ")"
}

// wrap writes text behind begin, in lines that fit into the columns. Those that follow begin with indent.
func wrap(b *strings.Builder, begin, indent, text string, columns int) {
	line := begin
	for word := range strings.FieldsSeq(text) {
		if len(line)+1+len(word) > columns {
			b.WriteString(line + "\n")
			line = indent
		}
		line += " " + word
	}
	b.WriteString(line + "\n")
}

// IsKeyFlag reports whether f is the flag of a key.
func IsKeyFlag(f *pflag.Flag) bool {
	_, isKey := f.Value.(*flagValue)
	return isKey
}

// Brief returns f for the short help, where a key has only its first sentence.
func Brief(f *pflag.Flag) *pflag.Flag {
	brief := *f
	if first, _, several := strings.Cut(f.Usage, ". "); several && IsKeyFlag(f) {
		brief.Usage = first + "."
	}
	return &brief
}
