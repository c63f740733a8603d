package ops

import (
	"encoding/hex"
	"regexp"

	"github.com/cpnode/cpnode/store"
)

// brokerKey matches the keys that cpnode's brokers and their workers give their objects:
//
//	<cluster id>/[merged/|gathered/|compacted/]<start of the process in Unix ms>-<random>/<sequence number>
var brokerKey = regexp.MustCompile(`^[0-9a-f]{32}/(merged/|gathered/|compacted/)?[0-9]{13}-[0-9a-f]{16}/[0-9]{10}$`)

// IsBrokerKey reports whether cpnode's Kafka port wrote the object, in this cluster or in one from
// which it was restored. Such objects hold Kafka record batches.
func IsBrokerKey(objectKey string) bool { return brokerKey.MatchString(objectKey) }

// ClusterOfKey returns the id of the cluster that wrote an object. ok is false unless IsBrokerKey is true for the key.
func ClusterOfKey(objectKey string) (clusterID string, ok bool) {
	if !IsBrokerKey(objectKey) {
		return "", false
	}
	return objectKey[:32], true
}

// clusterID returns this cluster's id in hexadecimal, as it appears in object keys.
func clusterID(tx *store.ReadTx) string {
	id := tx.Meta().ClusterID
	return hex.EncodeToString(id[:])
}
