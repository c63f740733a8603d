package recovery

import (
	"slices"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/damage"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/settings"
	"github.com/cpnode/cpnode/cmd/cpnode/restore"
	"github.com/cpnode/cpnode/scrub"
)

func archiveVerifyCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "verify",
		Short: "Check that the cluster can be restored from the object store",
		Long: `Replays the archive in a temporary directory, checks the resulting state as cpnode check
does, and looks up every object and table file that the state refers to. The lookup finds
objects that are missing, truncated or in an archive storage tier. --read-data also reads
the objects and verifies their checksums. The command needs no running cluster and changes
nothing in the store. Exits 1 on any finding.`,
		Example: "  cpnode archive verify --config cpnode.yaml\n  cpnode archive verify --config cpnode.yaml --to -30m\n" +
			"  cpnode archive verify --config copy.yaml --read-data --percent 5",
	}
	config.AddObjectStoreFlags(c.Flags())
	flags := addSourceFlags(c, "")
	format := output.AddFlag(c)
	readData := c.Flags().Bool("read-data", false, "download the objects and table files, and verify their checksums")
	percent := c.Flags().Float64("percent", 100, "with --read-data: the percentage of objects and files to read, chosen at random")
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		reading, err := readingOf(cmd, *readData, *percent)
		if err != nil {
			return err
		}
		source, err := flags.source()
		if err != nil {
			return err
		}
		objects, err := settings.OpenObjects(cmd)
		if err != nil {
			return err
		}
		defer objects.Close() //nolint:errcheck // only read
		source.Objects = objects
		stores, closeOwn := openTableStores(cmd, objects, nil)
		defer closeOwn()
		var endProgress func()
		reading.Progress, endProgress = damage.Progress(cmd)
		found, err := restore.VerifyData(cmd.Context(), source, stores, reading)
		endProgress()
		if err != nil {
			return err
		}
		warnOfGap(cmd, found.Point)
		return cli.Verdict(found.Clean, format.Print(cmd, found, func(p *output.Printer) { PrintVerified(p, found) }))
	}
	return c
}

func readingOf(cmd *cobra.Command, readData bool, percent float64) (restore.Reading, error) {
	isShare := percent > 0 && percent <= 100
	switch {
	case !isShare:
		return restore.Reading{}, cli.Usagef("--percent: must be above 0, and at most 100")
	case readData:
		return restore.Reading{Share: percent / 100}, nil
	case cmd.Flags().Changed("percent"):
		return restore.Reading{}, cli.Usagef("--percent: needs --read-data")
	}
	return restore.Reading{}, nil
}

func printDamage(p *output.Printer, v *restore.Verification) {
	if v.ReadObjects > 0 {
		p.Linef("data: read %d of %d objects and files, %s", v.ReadObjects, v.Objects.Needed+v.TableFiles, output.Size(v.ReadBytes))
	}
	if v.Damaged == 0 {
		return
	}
	p.Linef("not sound: %s", output.Counted(v.Damaged, "object"))
	for _, d := range v.Damage {
		p.Line("  " + d.String())
	}
	p.Linef("In a cluster's own store, `%s archive repair` restores them from a copy. In a copy, `%[1]s "+
		"archive mirror --once --read-data` copies them again.", cli.Program)
}

// PrintVerified prints the result of `archive verify`.
func PrintVerified(p *output.Printer, v restore.Verification) {
	p.Line(describePoint(v.Point))
	p.Linef("replayed %s onto the base at index %d; digest %s", output.Counted(v.Point.Segments, "segment"),
		v.Point.BaseIndex, v.Point.Digest)
	for _, problem := range v.State.Problems {
		p.Line("problem: " + problem)
	}
	printMissingObjects(p, v.Objects)
	if v.Loss != nil {
		printLoss(p, v.Loss)
	}
	if v.Loss != nil && v.Damaged > v.Objects.Missing {
		p.Line("this considers only missing objects: an earlier state may still need the corrupt or unreadable objects")
	}
	printTableCount(p, v.Tables)
	for _, line := range tableFindings(v.Tables) {
		p.Line("  " + line)
	}
	printDamage(p, &v)
	switch {
	case v.Clean && v.Point.BeyondGap > 0:
		p.Linef("the archive has a GAP: it is intact up to index %d, and a restore will be missing the changes from there to index %d",
			v.Point.Index, v.Point.BeyondGap)
	case v.Clean:
		p.Line("the archive is intact")
	case v.Fork != "":
		p.Line("the archive is FORKED: " + v.Fork)
	case v.Damaged > 0 && !slices.ContainsFunc(v.Damage, isLost):
		p.Line("the archive CANNOT SERVE until those objects can be read")
	case slices.ContainsFunc(v.Damage, func(d api.Damage) bool { return d.Table == "" }):
		p.Line("the archive is CORRUPT")
	case v.Damaged > 0 && v.Tables.Complete():
		p.Line("the topics can be restored, but table files are DAMAGED")
	case v.State.Err() == nil && v.Objects.Complete():
		p.Line("the topics can be restored, but the tables are NOT VERIFIED")
	case v.State.Err() == nil && v.Objects.Missing == 0:
		p.Line("the archive is NOT VERIFIED: its objects could not be looked up")
	default:
		p.Line("the archive is CORRUPT")
	}
}

// isLost is false for an object that may be intact, although the store does not serve it.
func isLost(d api.Damage) bool { return !(&scrub.Finding{Damage: d}).IsInaccessible() }
