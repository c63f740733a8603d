package convert

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/tables/internal/datafile"
	"github.com/cpnode/cpnode/tables/internal/iceberg"
)

const (
	// groupBytes is how many bytes of records are buffered before a row group is encoded.
	groupBytes = 12 << 20
	// maxDays limits the days of a round, each of which needs its own file.
	maxDays = 2048
	// maxScatteredDays is the number of days over which the buffered rows may be spread evenly. With more days, row groups would be tiny,
	// so the round ends.
	maxScatteredDays = 16
	uploads          = 16 // concurrent requests to the object store
)

// days is the sink of an append table. The sink sorts the rows of a round into one file for each day. A day's file is opened only with the
// first row group, so few files are open regardless of the number of days.
type days struct {
	*Job
	*decoders
	*shapes
	byDay    map[iceberg.Day]*day
	outdated []*openFile // open files with an earlier layout
	buffered int64

	encoders errgroup.Group
	taken    int64        // input bytes of all rows
	encoded  atomic.Int64 // input bytes of the rows that have been encoded
	written  atomic.Int64 // output bytes of the encoded row groups
	failed   atomic.Int64 // rows with an error
	work     atomic.Int64 // steps spent by the encoders
	missed   sharedTally
}

type day struct {
	buffer
	file *openFile
}

type openFile struct {
	*datafile.File
	day      iceberg.Day
	encoding sync.WaitGroup
}

// add buffers a row under the day of the row's timestamp. If the buffers are full, add first flushes the largest buffer. errFull means that
// the round has too many days.
func (d *days) add(ctx context.Context, r row, key, value decoding) error {
	if d.buffered >= groupBytes {
		if err := d.flushLargest(ctx); err != nil {
			return err
		}
	}
	number := iceberg.DayOf(r.timestampMs)
	if d.byDay[number] == nil {
		if len(d.byDay) == maxDays {
			return errFull
		}
		d.byDay[number] = &day{}
	}
	d.observe(value, r.value)
	r.shape = d.of(key.reader, value.reader)
	size := d.byDay[number].add(r)
	d.buffered += size
	d.taken += size
	return nil
}

// isFull reports whether the round should stop reading, because its files have reached the size limit, or because decoding has taken too
// much work (see budget.go).
func (d *days) isFull() bool { return d.expectedBytes() >= d.MaxBytes || d.work.Load() >= 2*maxWork }

// expectedBytes estimates the size of the files, if the round ended now. The estimate applies the compression ratio of the row groups
// encoded so far to all rows.
func (d *days) expectedBytes() int64 {
	encoded := d.encoded.Load()
	if encoded == 0 {
		return 0
	}
	return int64(float64(d.taken) * float64(d.written.Load()) / float64(encoded))
}

// flushLargest flushes the day with the most buffered bytes. errFull means that the rows are scattered over too many days for row groups of
// a useful size.
func (d *days) flushLargest(ctx context.Context) error {
	var largest iceberg.Day
	var size int64
	for number, rows := range d.byDay {
		if rows.size > size {
			largest = number
			size = rows.size
		}
	}
	if size < d.buffered/maxScatteredDays {
		return errFull
	}
	return d.flush(ctx, largest)
}

// flush waits for a free core, and then encodes a day's buffered rows as a row group in the background.
func (d *days) flush(ctx context.Context, number iceberg.Day) error {
	rows := d.byDay[number]
	if rows.size == 0 {
		return nil
	}
	release, err := d.Cores.Acquire(ctx)
	if err != nil {
		return err
	}
	// Rows of plain JSON get their final inferred types, which may add columns to d.layout.
	for i := range rows.rows {
		rows.rows[i].shape = d.settle(rows.rows[i].shape)
	}
	// The schema has changed since the file was opened. A Parquet file has one schema, so start another file.
	if rows.file != nil && rows.file.Layout != d.layout {
		d.outdated = append(d.outdated, rows.file)
		rows.file = nil
	}
	if rows.file == nil {
		rows.file = &openFile{File: datafile.NewFile(d.layout), day: number}
	}
	file := rows.file
	waiting := rows.buffer
	rows.buffer = buffer{}
	if waiting.size >= groupBytes { // expect the next row group to have a similar size
		rows.rows = make([]row, 0, len(waiting.rows)+len(waiting.rows)/8)
	}
	d.buffered -= waiting.size
	file.encoding.Add(1)
	d.encoders.Go(func() error {
		defer release()
		defer file.encoding.Done()
		return d.encode(file, &waiting)
	})
	return nil
}

// encode writes buffered rows to a file as one row group, and updates the round's counters.
func (d *days) encode(file *openFile, waiting *buffer) error {
	e := encoder{group: file.BeginRowGroup()}
	if err := e.encode(waiting.rows); err != nil {
		return err
	}
	size, err := d.missed.commit(e.group)
	d.failed.Add(e.failed)
	d.work.Add(e.work())
	d.written.Add(size)
	d.encoded.Add(waiting.size)
	return err
}

// finish encodes the remaining rows, and uploads all files.
func (d *days) finish(ctx context.Context, result *Result) error {
	entries := make([]iceberg.Entry, 2*len(d.byDay)+len(d.outdated)) // the last flush may outdate a file of each day
	count := 0
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(uploads)
	upload := func(file *openFile) {
		n := count
		count++
		group.Go(func() (err error) {
			file.encoding.Wait()
			entries[n], err = d.Folder.WriteDataFile(ctx, d.Origin.DataPath(file.day, n), file.day, file.File)
			return err
		})
	}
	var flushErr error
	for number, rows := range d.byDay {
		flushErr = d.flush(ctx, number)
		if flushErr != nil {
			break
		}
		upload(rows.file)
		delete(d.byDay, number)
	}
	for _, file := range d.outdated {
		upload(file)
	}
	err := cmp.Or(group.Wait(), d.encoders.Wait(), flushErr)
	result.Entries = entries[:count]
	result.Undecoded = d.failed.Load()
	result.Missed = d.missed.Tally
	return err
}
