package workload

import (
	"context"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/jepsen/history"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/must"
)

// finalPage is how many batches a read of the end asks for at a time.
const finalPage = 2000

// final is a read of the end, when all nodes have applied the entry at index.
func final(index uint64) *history.Record {
	return &history.Record{Stale: true, MinIndex: index, Final: true}
}

// ReadAll records, when all clients have stopped and all nodes have applied the
// entry at index, what each node holds: every partition from its start to its end.
func (w *Workload) ReadAll(ctx context.Context, index uint64) (err error) {
	defer must.Catch(&err)
	for _, node := range w.targets() {
		w.readAll(ctx, node, *final(index))
		w.readOwned(ctx, node, index)
		for _, e := range w.ensembles {
			e.readAll(ctx, node, index)
		}
	}
	return nil
}

// ReadThrough records, while all clients rest, every partition from its start to its
// end by linearizable reads: what was acknowledged before must be there.
func (w *Workload) ReadThrough(ctx context.Context) error {
	return must.Try(func() { w.readAll(ctx, w.targets()[0], history.Record{}) })
}

// readAll reads all partitions from one node, batches in reads of this kind.
func (w *Workload) readAll(ctx context.Context, node target, kind history.Record) {
	c := w.client(writers+w.config.Readers, "")
	for p := range int32(len(w.seen)) {
		readLog(ctx, &c, node, p, kind)
	}
}

// readLog reads one partition from one node: its offsets by a linearizable read
// always, so that they are those of all nodes.
func readLog(ctx context.Context, c *client, node target, p int32, kind history.Record) {
	log := ops.LogRef{TopicID: topic, Partition: p}
	info := ask(ctx, c, node, &history.Record{Logs: logsOf(p), Final: kind.Final},
		api.ControlPlane.GetLogInfo, &ops.GetLogInfoRequest{Requests: []ops.LogRef{log}})
	must.Hold(info != nil, "node %s does not answer a read of partition %d", node.ID, p)
	offset := info.Responses[0].LogStartOffset
	for {
		record := kind
		record.Logs = logsOf(p)
		find := findAll(log, offset)
		find.MaxBatchesPerPartition = finalPage
		answer := ask(ctx, c, node, &record, api.ControlPlane.FindBatches, find)
		must.Hold(answer != nil, "node %s does not answer a read of partition %d", node.ID, p)
		batches := answer.Responses[0].Batches
		if len(batches) == 0 {
			return
		}
		offset = batches[len(batches)-1].LastOffset + 1
	}
}
