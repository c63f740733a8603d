package api

import (
	"encoding/binary"
	"fmt"
	"io"
	"time"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// The broker feed is one HTTP exchange in which both bodies are streams of frames: a big-endian length of 4 bytes, and
// that many bytes of msgpack. Both directions share one connection, so a load balancer cannot separate them. DESIGN.md has the rules.

const (
	feedMediaType = "application/vnd.cpnode.feed"
	// feedHeartbeat is the longest time for which a node sends no frame.
	feedHeartbeat = time.Second
	// maxBrokerFrameBytes bounds a broker's frame, and logsPerBrokerFrame keeps it below that.
	maxBrokerFrameBytes, logsPerBrokerFrame = 1 << 20, 4096
)

// feedOffer is what a node tells a broker that is choosing the node for its feed.
type feedOffer struct {
	ClusterID    string `json:"cluster_id"`
	FeatureLevel int64  `json:"feature_level"`
	Leads        bool   `json:"leads"`
	Rack         string `json:"rack"`
}

// brokerFrame is a frame from the broker.
type brokerFrame struct {
	Subscribe   []ops.LogRef `json:"subscribe,omitzero" default:"[]"`
	Unsubscribe []ops.LogRef `json:"unsubscribe,omitzero" default:"[]"`
	// Strangers are the broker's anonymous clients. They replace those of earlier frames.
	Strangers     []access.Stranger `json:"strangers,omitzero" default:"[]"`
	MoreStrangers bool              `json:"more_strangers,omitzero" default:"false"`
}

// feedFrame is a frame from the node. The first one has Facts, Access, and a reset of both the events and the logs. An empty frame is a
// heartbeat.
type feedFrame struct {
	Facts       string `json:"facts,omitzero"`  // a feedFacts, in JSON
	Access      string `json:"access,omitzero"` // an access.Snapshot, in JSON
	AccessIndex int64  `json:"access_index,omitzero"`

	// Reset says that Events is one event with all brokers in service, and that any topic may have changed.
	Reset  bool             `json:"reset,omitzero"`
	Events []ops.WatchEvent `json:"events,omitzero"`

	Logs      []ops.LogRef `json:"logs,omitzero"`
	AllLogs   bool         `json:"all_logs,omitzero"`
	LogsIndex int64        `json:"logs_index,omitzero"`
}

// empty reports whether the frame carries no change, and so is only a heartbeat.
func (f *feedFrame) empty() bool {
	return f.Facts == "" && f.Access == "" && len(f.Events) == 0 && len(f.Logs) == 0 && !f.AllLogs
}

// feedFacts are the properties of the cluster and of the feed's node that seldom change. Their Go field names, also those of nested
// structs, are the JSON keys on the wire, and must not change.
type feedFacts struct {
	FeatureLevel uint64
	Leads        bool
	Settings     ops.Settings
	Lineage      store.Lineage
	QuotaVersion int64

	ShareClientsVersion int64
}

const frameHeadBytes = 4

// writeFrame encodes a frame into buf and writes it. It returns the buffer for reuse, unless that has grown too large to keep.
func writeFrame(w io.Writer, buf []byte, frame any) (_ []byte, err error) {
	if buf, err = wire.Append(wire.Msgpack, append(buf[:0], make([]byte, frameHeadBytes)...), frame); err != nil {
		return nil, err
	}
	binary.BigEndian.PutUint32(buf, uint32(len(buf)-frameHeadBytes))
	_, err = w.Write(buf)
	if cap(buf) > maxPooledBytes {
		buf = nil
	}
	return buf, err
}

// readFrame returns the body of the next frame, which must not exceed maxBytes.
func readFrame(r io.Reader, maxBytes int64) ([]byte, error) {
	var head [frameHeadBytes]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}
	size := int64(binary.BigEndian.Uint32(head[:]))
	if size > maxBytes {
		return nil, fmt.Errorf("a frame of %d bytes exceeds the limit of %d", size, maxBytes)
	}
	body := make([]byte, size)
	_, err := io.ReadFull(r, body)
	return body, err
}
