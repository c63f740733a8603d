package copier

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/cpnode/cpnode/ops"
)

const (
	// parallelUploads hides the latency of the object store. With the size of an object, it bounds the memory.
	parallelUploads = 6
	uploadTimeout   = time.Minute
)

// maxItems ends a chunk or an object. Twice as many fit a commit, at 64 bytes each.
func (c *Copier) maxItems() int {
	limits := c.config.Limits
	return max(2, min(limits.Items, limits.Batches, limits.EntryBytes/64, ops.MaxCopiedTransactions)/3)
}

// startPipeline starts two goroutines. One fills objects and starts their uploads, and the other commits them in the order in which
// they were filled, since the state accepts the offsets of a partition only in order.
func (c *Copier) startPipeline(ctx context.Context) {
	objects := make(chan *object, parallelUploads-1)
	c.running.Go(func() {
		defer close(objects)
		for o := c.fill(ctx); o != nil; o = c.fill(ctx) {
			objects <- o
			c.running.Go(func() { o.uploaded <- c.upload(ctx, o) })
		}
	})
	c.running.Go(func() {
		for o := range objects {
			c.finish(ctx, o)
		}
	})
}

// fill returns the next object when it is full, or a commit interval after the one before; nil when ctx ends.
func (c *Copier) fill(ctx context.Context) *object {
	const linger = 5 * time.Millisecond // for the rest of a response
	o := newObject()
	earliest := time.Now().Add(c.config.CommitInterval)
	var due <-chan time.Time
	for o.bytes < objectBytes && o.items < c.maxItems() {
		select {
		case next := <-c.chunks:
			o.add(next)
			if due == nil {
				due = time.After(max(time.Until(earliest), linger))
			}
		case <-due:
			return o
		case <-ctx.Done():
			return nil
		}
	}
	return o
}

func (c *Copier) upload(ctx context.Context, o *object) (err error) {
	content, atTail := o.build()
	if len(content) > 0 {
		ctx, cancel := context.WithTimeout(ctx, uploadTimeout)
		defer cancel()
		o.request.ObjectKey, err = c.config.Upload(ctx, content, atTail)
	}
	return err
}

// finish waits for the upload of an object, and commits it. After a failure it drops all its partitions, and leaves the object to
// the deletion of orphans.
func (c *Copier) finish(ctx context.Context, o *object) {
	err := <-o.uploaded
	if err == nil {
		committing, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		if err = c.commit(committing, o); err == nil {
			err = cmp.Or(c.moveLogStarts(committing, o.chunks), c.stopCopies(committing, o.chunks))
		}
	}
	if err != nil {
		c.warn(ctx, err)
	}
	for _, done := range o.chunks {
		if err != nil {
			drop(done.partition)
		}
		done.partition.pending.Add(-1)
	}
}

// commit commits the records of an object, and drops each partition that the state rejects.
func (c *Copier) commit(ctx context.Context, o *object) error {
	if len(o.request.Partitions) == 0 {
		return nil
	}
	o.request.UploaderBrokerID, _ = c.config.Self()
	response, err := c.plane.CommitCopy(ctx, &o.request)
	if err != nil {
		return err
	}
	for i, sent := range slices.DeleteFunc(slices.Clone(o.chunks), func(c *chunk) bool { return !c.needsCommit() }) {
		switch response.Partitions[i].Error {
		case ops.None:
			c.metrics.copied.Add(float64(sent.bytes))
			continue
		case ops.PolicyViolation:
			sent.stop = sent.partition.stopRequest(ops.StopFormat, "over %d transactions are open", ops.MaxCopiedTransactions)
		default: // another broker was first, or the migration has moved on
			sent.stop = nil
		}
		sent.logStart = 0
		drop(sent.partition)
	}
	return nil
}

// moveLogStarts deletes the records that the source has deleted.
func (c *Copier) moveLogStarts(ctx context.Context, chunks []*chunk) (err error) {
	request := &ops.DeleteRecordsRequest{}
	for _, done := range chunks {
		if done.logStart > 0 {
			log := done.partition.log
			request.Requests = append(request.Requests,
				ops.DeleteRecords{TopicID: log.TopicID, Partition: log.Partition, Offset: done.logStart, FollowsSource: true})
		}
	}
	if len(request.Requests) > 0 {
		_, err = c.plane.DeleteRecords(ctx, request)
	}
	return err
}

// stopCopies stops the copies whose chunks ask for that.
func (c *Copier) stopCopies(ctx context.Context, chunks []*chunk) error {
	for _, done := range chunks {
		if done.stop == nil {
			continue
		}
		c.config.Logger.Error("migration: stopping a copy", "topic", done.partition.topic.Load().TopicName, "reason", done.stop.Message)
		if _, err := c.plane.UpdateMigration(ctx, done.stop); err != nil {
			return err
		}
	}
	return nil
}
