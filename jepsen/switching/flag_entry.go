package main

import (
	"context"
	"encoding/json"
	"errors"
	"slices"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/must"
)

// checkFlagEntry stops a broker and inspects its log, as cpnode dump does. The entry of the phase flag must itself
// have added every live replica to the ISR, and incremented both epochs.
func (c *cluster) checkFlagEntry(ctx context.Context, broker int32, ref ops.LogRef) {
	c.stop(broker)
	dir := metaDir(c.dir, broker)
	index := flagIndex(ctx, dir, ref)
	before, after, live := registrationsAt(ctx, dir, ref, index)
	dead := func(id int32) bool { return !live[id] }
	want := slices.DeleteFunc(slices.Clone(after.Replicas), dead)
	must.Hold(slices.Equal(after.ISR, want), "entry %d: the ISR is %v, the live replicas are %v", index, after.ISR, want)
	must.Hold(!before.Flag && after.Flag && after.LeaderEpoch == before.LeaderEpoch+1 && after.PartitionEpoch == before.PartitionEpoch+1,
		"entry %d makes of %+v %+v", index, before, after)
	c.say("log of broker %d, entry %d, the flag: ISR %v -> %v, leader epoch %d -> %d, partition epoch %d -> %d", broker, index,
		before.ISR, after.ISR, before.LeaderEpoch, after.LeaderEpoch, before.PartitionEpoch, after.PartitionEpoch)
	c.start(broker)
}

// flagIndex is the index of the last entry that requests a partition's flag.
func flagIndex(ctx context.Context, dir string, ref ops.LogRef) (index uint64) {
	must.Do(raftnode.DumpLog(ctx, store.Child{}, dir, func(raftnode.LogDump) error { return nil }, func(e raftnode.LogEntry) error {
		if e.Op != "commit-prefix-in-remote-storage" {
			return nil
		}
		var request struct {
			Items []ops.CommitPrefix `json:"items"`
		}
		if err := convert(e.Request, &request); err != nil {
			return err
		}
		for _, item := range request.Items {
			if item.TopicID == ref.TopicID && item.Partition == ref.Partition {
				index = e.Index
			}
		}
		return nil
	}))
	must.Hold(index > 0, "no entry of the log asks for the flag")
	return index
}

// loggedRegistration is a registration after a log entry.
type loggedRegistration struct {
	Replicas       []int32 `json:"replicas"`
	ISR            []int32 `json:"isr"`
	LeaderEpoch    int32   `json:"leader_epoch"`
	PartitionEpoch int32   `json:"partition_epoch"`
	Flag           bool    `json:"classic_prefix_in_remote_storage"`
}

// loggedEvent is the change made by one entry, as stored for watchers.
type loggedEvent struct {
	Index   uint64
	Changes []struct {
		Bucket string `json:"bucket"`
		Key    struct {
			BrokerID  int32         `json:"broker_id"`
			TopicID   store.TopicID `json:"topic_id"`
			Partition int32         `json:"partition"`
		} `json:"key"`
		Value json.RawMessage `json:"value"`
	} `json:"changes"`
}

// registrationsAt returns a partition's registration before and after an entry, and the brokers that were unfenced
// then.
func registrationsAt(
	ctx context.Context, dir string, ref ops.LogRef, index uint64,
) (before, after loggedRegistration, live map[int32]bool) {
	live = map[int32]bool{}
	found := false
	must.Do(raftnode.DumpState(ctx, store.Child{}, dir, func(raftnode.StateDump) error { return nil }, func(r store.Row) error {
		if r.Bucket != "events" {
			return nil
		}
		var e loggedEvent
		if err := errors.Join(convert(r.Key, &e), convert(r.Value, &e)); err != nil || e.Index > index {
			return err
		}
		target := &before
		if e.Index == index {
			target, found = &after, true
		}
		return e.follow(ref, target, live)
	}))
	must.Hold(found, "entry %d has changed nothing", index)
	return before, after, live
}

// follow applies an event's changes to the brokers and to one partition.
func (e *loggedEvent) follow(ref ops.LogRef, registration *loggedRegistration, live map[int32]bool) error {
	for _, c := range e.Changes {
		switch {
		case c.Bucket == "brokers":
			var b struct {
				Fenced bool `json:"fenced"`
			}
			if err := json.Unmarshal(c.Value, &b); err != nil {
				return err
			}
			live[c.Key.BrokerID] = !b.Fenced
		case c.Bucket == "registrations" && c.Key.TopicID == ref.TopicID && c.Key.Partition == ref.Partition:
			*registration = loggedRegistration{}
			if err := json.Unmarshal(c.Value, registration); err != nil {
				return err
			}
		}
	}
	return nil
}

// convert reads decoded JSON from a dump into a struct.
func convert(from map[string]any, to any) error {
	data, err := json.Marshal(from)
	if err != nil {
		return err
	}
	return json.Unmarshal(data, to)
}
