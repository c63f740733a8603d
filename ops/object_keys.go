package ops

import "regexp"

// brokerKey is the shape of the keys that cpnode's brokers, merger and gatherer give their objects:
//
//	<cluster id>/[merged/|gathered/]<start of the process in Unix ms>-<random>/<sequence number>
var brokerKey = regexp.MustCompile(`^[0-9a-f]{32}/(merged/|gathered/)?[0-9]{13}-[0-9a-f]{16}/[0-9]{10}$`)

// IsBrokerKey reports whether cpnode's Kafka port wrote the object, in this cluster or in one from
// which it was restored. Such objects hold Kafka record batches.
func IsBrokerKey(objectKey string) bool { return brokerKey.MatchString(objectKey) }
