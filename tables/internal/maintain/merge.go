package maintain

import (
	"cmp"
	"context"
	"fmt"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/cpnode/cpnode/tables/internal/datafile"
	"github.com/cpnode/cpnode/tables/internal/iceberg"
)

// merge replaces files of one day with one.
type merge struct {
	day    iceberg.Day
	inputs []*file
	output *file
}

func (m *merge) bytes() (sum int64) {
	for _, f := range m.inputs {
		sum += f.File.Bytes
	}
	return sum
}

// runMerges sets the output of each merge. It merges one at a time, and stores the results meanwhile.
func (p *pass) runMerges(ctx context.Context, merges []*merge) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	layout := datafile.NewLayout(p.Table.Schema())
	downloads := p.download(ctx, merges)
	var uploads errgroup.Group
	uploads.SetLimit(requests)
	var err error
	for n, m := range merges {
		merged := datafile.NewFile(layout)
		for i := 0; i < len(m.inputs) && err == nil; i++ {
			err = p.append(ctx, merged, <-downloads)
		}
		if err != nil {
			break
		}
		uploads.Go(func() error { return p.store(ctx, m, n, merged) })
	}
	return cmp.Or(err, uploads.Wait())
}

// download is a file that is being read.
type download struct {
	*file
	done    chan struct{}
	content []byte
	err     error
	release func()
}

// download reads the inputs ahead of their turn, up to a quarter of a full file. It returns them in order, and nil once ctx has ended.
func (p *pass) download(ctx context.Context, merges []*merge) <-chan *download {
	ahead := p.FileBytes / 4
	memory := semaphore.NewWeighted(ahead)
	queue := make(chan *download, requests) // each has been started
	go func() {
		defer close(queue)
		for _, m := range merges {
			for _, f := range m.inputs {
				weight := min(max(f.File.Bytes, ahead/requests), ahead) // so the queue is never full
				if memory.Acquire(ctx, weight) != nil {
					return
				}
				d := &download{file: f, done: make(chan struct{}), release: func() { memory.Release(weight) }}
				go func() {
					defer close(d.done)
					d.content, d.err = p.Folder.Read(ctx, f.File.Path, f.File.Bytes)
				}()
				queue <- d
			}
		}
	}()
	return queue
}

func (p *pass) append(ctx context.Context, merged *datafile.File, d *download) error {
	if d == nil {
		return ctx.Err()
	}
	defer d.release()
	<-d.done
	if d.err != nil {
		return d.err
	}
	release, err := p.Cores.Acquire(ctx)
	if err != nil {
		return err
	}
	defer release()
	if err := merged.Append(d.content, d.File.Rows); err != nil {
		return &iceberg.Damage{Path: d.File.Path, Err: err}
	}
	return nil
}

func (p *pass) store(ctx context.Context, m *merge, n int, merged *datafile.File) error {
	entry, err := p.Folder.WriteDataFile(ctx, p.Origin.DataPath(m.day, n), m.day, merged)
	m.output = &file{Entry: entry}
	var rows int64
	for _, input := range m.inputs {
		rows += input.File.Rows
	}
	if err == nil && entry.File.Rows != rows {
		return fmt.Errorf("%s has %d rows instead of %d", entry.File.Path, entry.File.Rows, rows)
	}
	return err
}
