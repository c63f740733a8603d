package peer

import (
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/hashicorp/raft"
)

// InstanceID permanently identifies one data directory. A node that returns with a different one has lost its log, and
// with it its votes and the entries that it acknowledged.
type InstanceID [16]byte

// ClusterID identifies a cluster. It is a hash of the founding members, or of the cluster that it was recovered from. It
// is zero on a node that belongs to no cluster yet.
type ClusterID [16]byte

func (id InstanceID) String() string { return hex.EncodeToString(id[:]) }
func (id ClusterID) String() string  { return hex.EncodeToString(id[:]) }

// MarshalText encodes the ID as hexadecimal digits.
func (id InstanceID) MarshalText() ([]byte, error) { return []byte(id.String()), nil }

// MarshalText encodes the ID as hexadecimal digits.
func (id ClusterID) MarshalText() ([]byte, error) { return []byte(id.String()), nil }

// UnmarshalText reads what MarshalText writes.
func (id *InstanceID) UnmarshalText(text []byte) error { return unhex(id[:], text) }

// UnmarshalText reads what MarshalText writes.
func (id *ClusterID) UnmarshalText(text []byte) error { return unhex(id[:], text) }

// unhex decodes text into to, which it must fill exactly.
func unhex(to, text []byte) error {
	if hex.DecodedLen(len(text)) != len(to) {
		return fmt.Errorf("%q is not %d hexadecimal digits", text, 2*len(to))
	}
	_, err := hex.Decode(to, text)
	return err
}

// ServerID returns a node's raft server ID, "name/instance". A vote thus belongs to a data directory and not to a name,
// so an emptied directory cannot inherit it. See Members in raftnode's DESIGN.md.
func ServerID(nodeID string, instance InstanceID) raft.ServerID {
	return raft.ServerID(nodeID + "/" + instance.String())
}

// NameOf returns the node name in a server ID, which is the part that users see.
func NameOf(id raft.ServerID) string {
	name, _, _ := strings.Cut(string(id), "/")
	return name
}

// InstanceOf returns the instance ID in a server ID.
func InstanceOf(id raft.ServerID) string {
	_, instance, _ := strings.Cut(string(id), "/")
	return instance
}
