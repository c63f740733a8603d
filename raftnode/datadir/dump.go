package datadir

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode/raftlog"
	"github.com/cpnode/cpnode/store"
)

// LogDump is the header of a dumped log.
type LogDump struct {
	NodeID     string `json:"node_id"`
	ClusterID  string `json:"cluster_id,omitempty"` // empty: no cluster was formed yet
	FirstIndex uint64 `json:"first_index"`          // 0 when the log is empty
	LastIndex  uint64 `json:"last_index"`
}

// LogEntry is one entry of a dumped log. Index, Term, Type and Data are the stored entry. The other fields are decoded
// from Data.
type LogEntry struct {
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
	Type  string `json:"type"`

	Op      string         `json:"op,omitempty"`
	NowMs   int64          `json:"now_ms,omitempty"`
	Request map[string]any `json:"request,omitempty"`
	Servers []LogServer    `json:"servers,omitempty"`
	Problem string         `json:"problem,omitempty"` // why this release cannot decode Data

	Data []byte `json:"data,omitempty"`
	// SecretsHidden means that Data differs from the stored entry. It can be replayed, but gives a different digest.
	SecretsHidden bool `json:"secrets_hidden,omitempty"`

	command ops.Command
}

// HideSecrets removes password salts and hashes from an entry that DumpLog produced.
func (e *LogEntry) HideSecrets() (err error) {
	if e.command, e.SecretsHidden = ops.WithoutSecrets(e.command); e.SecretsHidden {
		e.Request = ops.Describe(e.command)
		e.Data, err = ops.Encode(e.command, e.NowMs)
	}
	return err
}

// LogServer is one member in a configuration entry.
type LogServer struct {
	ID       string `json:"id"`
	Address  string `json:"address"`
	Suffrage string `json:"suffrage"`
}

// logTypes names the entry types that a node writes.
var logTypes = map[raft.LogType]string{
	raft.LogCommand: "command", raft.LogNoop: "noop", raft.LogBarrier: "barrier", raft.LogConfiguration: "configuration",
}

// Entry converts e back to a raft entry. It returns an error if the type is unknown.
func (e *LogEntry) Entry() (*raft.Log, error) {
	for logType, name := range logTypes {
		if name == e.Type {
			return &raft.Log{Index: e.Index, Term: e.Term, Type: logType, Data: e.Data}, nil
		}
	}
	return nil, fmt.Errorf("entry %d: unknown type %q", e.Index, e.Type)
}

// describeEntry converts a raft entry for a dump, and decodes its command or configuration.
func describeEntry(entry *raft.Log) LogEntry {
	e := LogEntry{Index: entry.Index, Term: entry.Term, Type: logTypes[entry.Type], Data: entry.Data}
	switch entry.Type {
	case raft.LogCommand:
		decoded, err := ops.Decode(entry.Data)
		if err != nil {
			e.Problem = err.Error()
			break
		}
		e.command = decoded.Command
		e.Op = decoded.Command.Op()
		e.NowMs = decoded.NowMs
		e.Request = ops.Describe(decoded.Command)
	case raft.LogConfiguration:
		for _, s := range raft.DecodeConfiguration(entry.Data).Servers {
			e.Servers = append(e.Servers, LogServer{string(s.ID), string(s.Address), s.Suffrage.String()})
		}
	case raft.LogNoop, raft.LogBarrier:
	default:
		e.Type = entry.Type.String()
	}
	return e
}

// DumpLog verifies the raft log of a stopped node, calls head once, and then calls entry for each log entry. It changes
// nothing.
//
// The error is raftlog.ErrDamaged for a corrupt log, raftlog.ErrLocked while the node is running, ErrNotDataDir, ctx's
// error, or one from a callback.
func DumpLog(ctx context.Context, child store.Child, dir string, head func(LogDump) error, entry func(LogEntry) error) (err error) {
	id, lock, err := lockStopped(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	path := filepath.Join(dir, LogFile)
	found, err := raftlog.CheckInChild(ctx, child, path)
	if err := errors.Join(err, found.Err()); err != nil {
		return err
	}
	dump := LogDump{NodeID: id.NodeID, ClusterID: id.ClusterText(), FirstIndex: found.FirstIndex, LastIndex: found.LastIndex}
	if err := head(dump); err != nil || found.FirstIndex == 0 {
		return err
	}
	log, err := raftlog.Read(path)
	if err != nil {
		return err
	}
	err = log.Each(0, func(logged *raft.Log) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		return entry(describeEntry(logged))
	})
	return errors.Join(err, log.Close())
}

// StateDump is the header of a dumped state.
type StateDump struct {
	NodeID    string `json:"node_id"`
	ClusterID string `json:"cluster_id,omitempty"` // empty: no cluster was formed yet

	SchemaVersion uint64       `json:"schema_version"`
	FeatureLevel  uint64       `json:"feature_level"`
	AppliedIndex  uint64       `json:"applied_index"`
	AppliedTerm   uint64       `json:"applied_term"`
	Digest        string       `json:"digest"`
	LastClockMs   int64        `json:"last_clock_ms"`
	LastFileID    uint64       `json:"last_file_id"`
	LastBatchID   uint64       `json:"last_batch_id"`
	LastLogID     uint64       `json:"last_log_id"`
	Totals        store.Totals `json:"totals"`
}

// DumpState verifies the state of a stopped node, calls head once, and then calls row for each row. It changes nothing.
// A corrupt state is rejected with store.ErrCorrupt; the other errors are those of DumpLog.
func DumpState(ctx context.Context, child store.Child, dir string, head func(StateDump) error, row func(store.Row) error) (err error) {
	id, lock, err := lockStopped(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	path := filepath.Join(dir, StateFile)
	found, err := child.Check(ctx, path)
	if err := errors.Join(err, found.Err()); err != nil {
		return err
	}
	return store.Dump(path, func(m store.Meta) error {
		return head(StateDump{
			NodeID: id.NodeID, ClusterID: id.ClusterText(), SchemaVersion: m.SchemaVersion, FeatureLevel: m.FeatureLevel,
			AppliedIndex: m.AppliedIndex, AppliedTerm: m.AppliedTerm, Digest: m.Digest.String(), LastClockMs: m.LastClockMs,
			LastFileID: m.LastFileID, LastBatchID: m.LastBatchID, LastLogID: m.LastLogID, Totals: m.Totals,
		})
	}, func(r store.Row) error {
		return errors.Join(ctx.Err(), row(r))
	})
}
