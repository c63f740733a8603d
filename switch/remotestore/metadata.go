package remotestore

import (
	"encoding/json"
	"fmt"
	"slices"
	"sort"
	"strings"

	switchover "github.com/cpnode/cpnode/switch"
)

// Segment describes one uploaded segment. It is listed once its metadata file has its final name, which happens only after
// its data is durable.
type Segment struct {
	switchover.Segment
	// Epochs lists the leader epochs of the segment's records. The first entry starts at Base.
	Epochs []switchover.EpochStart
	// index holds the base offset and file position of one batch for about every indexInterval bytes, so that a read need
	// not scan the file from its start.
	index [][2]int64
}

// indexInterval is the approximate distance between two index entries, in bytes.
const indexInterval = 64 << 10

const (
	metadataVersion = 1
	metadataSuffix  = ".json"
	dataSuffix      = ".log"
)

// metadata is the JSON content of a segment's metadata file.
type metadata struct {
	Version int        `json:"version"`
	Base    int64      `json:"base"`
	End     int64      `json:"end"`
	Bytes   int64      `json:"bytes"`
	Epochs  [][2]int64 `json:"epochs"` // epoch, start
	Index   [][2]int64 `json:"index"`  // base offset, position
}

// baseName returns the name of the segment's files without their suffix.
func (s Segment) baseName() string { return fmt.Sprintf("%020d-%020d", s.Base, s.End) }

// encodeMetadata returns the content of the segment's metadata file.
func (s Segment) encodeMetadata() ([]byte, error) {
	m := metadata{Version: metadataVersion, Base: s.Base, End: s.End, Bytes: s.Bytes, Epochs: [][2]int64{}, Index: s.index}
	for _, e := range s.Epochs {
		m.Epochs = append(m.Epochs, [2]int64{int64(e.Epoch), e.Start})
	}
	return json.Marshal(m)
}

// decodeMetadata parses b, the content of the metadata file called name. Brokers delete local segments on the strength of
// this metadata, so it returns ErrDamaged unless the offsets agree with the file name.
func decodeMetadata(name string, b []byte) (Segment, error) {
	var m metadata
	if err := json.Unmarshal(b, &m); err != nil {
		return Segment{}, fmt.Errorf("%s: %w: %w", name, ErrDamaged, err)
	}
	s := Segment{Base: m.Base, End: m.End, Bytes: m.Bytes, index: m.Index}
	for _, e := range m.Epochs {
		s.Epochs = append(s.Epochs, switchover.EpochStart{Epoch: int32(e[0]), Start: e[1]})
	}
	if m.Version != metadataVersion || s.baseName()+metadataSuffix != name || m.Base >= m.End {
		return Segment{}, fmt.Errorf("%s: %w: not the metadata of that segment", name, ErrDamaged)
	}
	return s, nil
}

// hasSameRecords reports whether two uploads hold the same records. It compares their offsets, sizes and leader epochs:
// replicas that agree on the epoch of an offset also agree on its record.
func (s Segment) hasSameRecords(other Segment) bool {
	return s.Segment == other.Segment && slices.Equal(s.Epochs, other.Epochs)
}

// floorPosition returns the file position of the last indexed batch that begins at or before offset, or 0 if there is none.
func (s Segment) floorPosition(offset int64) int64 {
	i := sort.Search(len(s.index), func(i int) bool { return s.index[i][0] > offset })
	if i == 0 {
		return 0
	}
	return s.index[i-1][1]
}

// isMetadata reports whether name is the name of a metadata file.
func isMetadata(name string) bool { return strings.HasSuffix(name, metadataSuffix) }
