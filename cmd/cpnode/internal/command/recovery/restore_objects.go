package recovery

import (
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/restore"
)

// namesObjectStore says whether the command line does, and not the environment alone.
func namesObjectStore(flags *pflag.FlagSet) (named bool) {
	flags.Visit(func(f *pflag.Flag) {
		named = named || f.Name == config.FileFlag || strings.HasPrefix(f.Name, "object.store.")
	})
	return named
}

func printMissingObjects(p *output.Printer, o restore.Objects) {
	switch {
	case o.Needed == 0:
		return
	case o.Complete():
		p.Linef("objects: %d needed, none missing", o.Needed)
		return
	case !o.Checked:
		p.Linef("objects: %d needed, NOT CHECKED: %s", o.Needed, o.Problem)
	default:
		p.Linef("objects: %d needed, %d MISSING or with a size mismatch, such as:", o.Needed, o.Missing)
		for _, key := range o.MissingKeys {
			p.Line("  " + key)
		}
	}
	if o.Missing == o.Needed {
		p.Line("All are missing: is this the right object store?")
	}
}

func printBackupAge(p *output.Printer, lastWriteAt int64) {
	p.Linef(`A backup stays complete until its hold ends, after seven days by default; the last write in this backup
is %s old. Use restore --from-bucket. For future backups, set backup --keep to more than the time
between two backups plus the time until a restore.`,
		max(0, time.Since(time.UnixMilli(lastWriteAt))).Round(time.Second))
}
