package segmentlog

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"

	switchover "github.com/cpnode/cpnode/switch"
)

// checkpoint holds the state that cannot be derived from the segments. Its file has two lines: this struct as JSON, and the
// CRC-32C of the first line in hex.
type checkpoint struct {
	Version       int   `json:"version"`
	LogStart      int64 `json:"log_start"`
	LocalLogStart int64 `json:"local_log_start"`
	// Flushed is the recovery point: all records below it are durable. Damage below it is corruption. Damage above it is a
	// torn write from a crash.
	Flushed       int64 `json:"flushed"`
	HighWatermark int64 `json:"high_watermark"`
	// Epochs holds pairs of a leader epoch and its start offset, including those of deleted segments.
	Epochs [][2]int64 `json:"epochs"`
}

const (
	checkpointName     = "checkpoint"
	checkpointTempName = "checkpoint.tmp"
	checkpointVersion  = 1
)

func encodeCheckpoint(c checkpoint) ([]byte, error) {
	line, err := json.Marshal(c)
	if err != nil {
		return nil, err
	}
	return fmt.Appendf(nil, "%s\n%08x\n", line, crc32.Checksum(line, castagnoli)), nil
}

// decodeCheckpoint parses the content of a checkpoint file. problem says why b is invalid, and is "" if it is valid.
func decodeCheckpoint(b []byte) (c checkpoint, problem string) {
	line, crc, _ := bytes.Cut(b, []byte{'\n'})
	if fmt.Sprintf("%08x\n", crc32.Checksum(line, castagnoli)) != string(crc) {
		return c, "checksum mismatch"
	}
	if err := json.Unmarshal(line, &c); err != nil {
		return c, err.Error()
	}
	if c.Version != checkpointVersion {
		return c, fmt.Sprintf("unknown version %d", c.Version)
	}
	return c, ""
}

// readCheckpoint returns the log's checkpoint, or nil if the file does not exist.
func (l *Log) readCheckpoint() (*checkpoint, error) {
	b, err := l.root.ReadFile(checkpointName)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, storageError("read", l.path(checkpointName), err)
	}
	c, problem := decodeCheckpoint(b)
	if problem != "" {
		return nil, corruptError(l.path(checkpointName), 0, problem)
	}
	return &c, nil
}

// saveCheckpoint writes the current offsets and epochs to the checkpoint file, unless they are unchanged. The caller holds
// writeMu.
func (l *Log) saveCheckpoint() error {
	b, err := encodeCheckpoint(l.currentCheckpoint())
	if err != nil || bytes.Equal(b, l.savedCheckpoint) {
		return err
	}
	if err := l.replaceCheckpoint(b); err != nil {
		return storageError("write", l.path(checkpointName), err)
	}
	l.savedCheckpoint = b
	return nil
}

// replaceCheckpoint replaces the checkpoint file atomically and durably, so a crash leaves either the old content or the
// new.
func (l *Log) replaceCheckpoint(b []byte) error {
	f, err := l.root.OpenFile(checkpointTempName, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(b)
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	if err := l.root.Rename(checkpointTempName, checkpointName); err != nil {
		return err
	}
	return l.dir.Sync()
}

// currentCheckpoint returns the log's current state as a checkpoint. The caller holds writeMu.
func (l *Log) currentCheckpoint() checkpoint {
	l.stateMu.RLock()
	defer l.stateMu.RUnlock()
	c := checkpoint{
		Version: checkpointVersion, LogStart: l.logStart, LocalLogStart: l.localStart,
		Flushed: l.flushed, HighWatermark: l.highWatermark, Epochs: [][2]int64{},
	}
	for _, e := range l.epochs {
		c.Epochs = append(c.Epochs, [2]int64{int64(e.Epoch), e.Start})
	}
	return c
}

// restoreCheckpoint initializes the offsets and epochs from a checkpoint, during Open.
func (l *Log) restoreCheckpoint(c checkpoint) {
	l.logStart = c.LogStart
	l.localStart = c.LocalLogStart
	l.flushed = c.Flushed
	l.highWatermark = c.HighWatermark
	for _, e := range c.Epochs {
		l.epochs = append(l.epochs, switchover.EpochStart{Epoch: int32(e[0]), Start: e[1]})
	}
}
