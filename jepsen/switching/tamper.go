package main

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/switch/segmentlog"
	"github.com/cpnode/cpnode/test/framework/must"
)

// tamper overwrites the payload of every batch below the seal on a broker's disk, with valid checksums, so that any
// read of them returns a record that was never produced. It returns the number of segments, which the broker may be
// deleting meanwhile.
func (c *cluster) tamper(broker int32, ref ops.LogRef, seal int64) (segments int) {
	for _, name := range must.Get(filepath.Glob(filepath.Join(logDir(logsDir(c.dir, broker), ref), "*.log"))) {
		if must.Get(tamperSegment(name, seal)) {
			segments++
		}
	}
	return segments
}

func tamperSegment(name string, seal int64) (changed bool, err error) {
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil // deleted meanwhile
	}
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	content, err := io.ReadAll(f)
	if err != nil {
		return false, err
	}
	reader := segmentlog.NewReader(name, bytes.NewReader(content), 0)
	for {
		position := reader.Position()
		b, err := reader.Next()
		if errors.Is(err, io.EOF) || err == nil && b.BaseOffset >= seal {
			return changed, nil
		}
		if err != nil {
			return changed, err
		}
		b.Payload = bytes.ReplaceAll(b.Payload, []byte("record "), []byte("TAMPER "))
		if _, err := f.WriteAt(segmentlog.AppendFrame(nil, b), position); err != nil {
			return changed, err
		}
		changed = true
	}
}
