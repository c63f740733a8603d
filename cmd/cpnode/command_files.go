package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/cmd/cpnode/internal/listing"
	"github.com/cpnode/cpnode/ops"
)

func filesCommand() *cobra.Command {
	return family("files", "Inspect the objects that contain batches", filesListCommand(), filesReleaseCommand())
}

func filesListCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "list",
		Short: "List objects, oldest commit first",
		Long: `An object is kept until its last batch is removed. --alive shows how much of each
belongs to live topics, which requires scanning all of their batches. Inline writes
have no object until they are flushed to object storage: --state inline lists them.`,
		Example: `  cpnode files list --state deleting
  cpnode files list --alive
  cpnode files list --limit 0 -o json`,
	}
	state := c.Flags().String("state", "", "only files in this state: uploaded, deleting, or (without an object) inline, gathered")
	limit := c.Flags().Int("limit", pageRows, "maximum number to list; 0 = no limit")
	after := c.Flags().String("after", "", "start after this file ID")
	alive := c.Flags().Bool("alive", false, "show how much of each object is still live")
	return clientCommand(c, func(ctx context.Context, s *session, _ []string) error {
		if *limit < 0 {
			return usagef("--limit: must be >= 0")
		}
		files, err := listing.Files(ctx, s.Client, *state, *after, *limit)
		if err != nil || !*alive {
			return s.report(files, err, func(p *printer) { printFiles(p, files, noFiles(*state, *after)) })
		}
		measured, err := measureAlive(ctx, s.Client, files)
		return s.report(measured, err, func(p *printer) { measured.print(p, noFiles(*state, *after)) })
	})
}

// noFiles is what to say when there is none of the files that were asked for.
func noFiles(state, after string) string {
	none := "no files"
	if state != "" {
		none += " in state " + state
	}
	if after != "" {
		return none + " after " + after
	}
	if state == "" {
		return "no files with an object; --state inline lists small writes that have none yet"
	}
	return none + "; brokers create them with commit-file"
}

// printFiles prints none when there are none.
func printFiles(p *printer, files *ops.ListFilesResponse, none string) {
	for _, f := range files.Files {
		p.row(fileRow(&f)...)
	}
	p.tableOr(none, fileHeader()...)
	printNext(p, files.Next)
}

func fileHeader() []string {
	return []string{"ID", "OBJECT KEY", "STATE", "SIZE", "BATCHES", "BROKER", "COMMITTED", "MARKED"}
}

func fileRow(f *ops.FileInfo) []any {
	return []any{
		f.FileID, f.ObjectKey, f.State, size(f.Size), f.BatchCount, f.UploaderBrokerID, at(f.CommittedAt), at(f.MarkedForDeletionAt),
	}
}

func printNext(p *printer, next string) {
	if next != "" {
		p.line("more results: --after " + next)
	}
}
