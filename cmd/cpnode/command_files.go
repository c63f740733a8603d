package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/internal/listing"
	"github.com/cpnode/cpnode/ops"
)

func filesCommand() *cobra.Command {
	return family("files", "Look at the objects that hold batches", filesListCommand())
}

func filesListCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "list",
		Short: "List objects, oldest commit first",
		Long: `An object stays until its last batch is gone. --alive shows how much of each
belongs to live topics; for that it goes through all of their batches.
Small writes have no object until they are gathered: --state inline lists them.`,
		Example: `  cpnode files list --state deleting
  cpnode files list --alive
  cpnode files list --limit 0 -o json`,
	}
	state := c.Flags().String("state", "", "only files that are uploaded or deleting; or those without an object: inline, gathered")
	limit := c.Flags().Int("limit", pageRows, "at most so many; 0 = all")
	after := c.Flags().String("after", "", "begin behind this file id")
	alive := c.Flags().Bool("alive", false, "show how much of each can still be read")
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
		return none + " behind " + after
	}
	if state == "" {
		return "no files with an object; --state inline lists small writes that have none yet"
	}
	return none + "; brokers make them with commit-file"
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
	return []any{f.FileID, f.ObjectKey, f.State, size(f.Size), f.BatchCount, f.UploaderBrokerID, at(f.CommittedAt), at(f.MarkedForDeletionAt)}
}

func printNext(p *printer, next string) {
	if next != "" {
		p.line("there are more: --after " + next)
	}
}
