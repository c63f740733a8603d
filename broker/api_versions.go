package broker

import (
	"context"
	"regexp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/clientlib"
	"github.com/cpnode/cpnode/ops"
)

// apiVersions lists the API table. It lists Produce from version 0, although the oldest versions close the connection, because
// librdkafka infers the supported codecs from that.
func (b *Broker) apiVersions(_ context.Context, c *call, r *kmsg.ApiVersionsRequest) *kmsg.ApiVersionsResponse {
	response := kmsg.NewPtrApiVersionsResponse()
	if r.Version >= 3 && (!softwareName.MatchString(r.ClientSoftwareName) || !softwareName.MatchString(r.ClientSoftwareVersion)) {
		response.ErrorCode = kerr.InvalidRequest.Code
		return response
	}
	c.conn.knownLibrary.Store(new(clientlib.Of(r)))
	b.addFeatures(response)
	for key, s := range b.apis {
		k := kmsg.ApiVersionsResponseApiKey{ApiKey: key, MinVersion: s.min, MaxVersion: s.max}
		if key == int16(kmsg.Produce) {
			k.MinVersion = 0
		}
		response.ApiKeys = append(response.ApiKeys, k)
	}
	slices.SortFunc(response.ApiKeys, func(x, y kmsg.ApiVersionsResponseApiKey) int { return int(x.ApiKey) - int(y.ApiKey) })
	return response
}

// softwareName is Kafka's rule for the name and the version of a client's software.
var softwareName = regexp.MustCompile(`^[a-zA-Z0-9]([a-zA-Z0-9.-]*[a-zA-Z0-9])?$`)

// featureName is how Kafka's tools see the feature level.
const featureName = "cpnode.version"

// transactionFeature, at transactionVersion, has clients use version 2 of the transaction protocol (KIP-890).
const transactionFeature, transactionVersion = "transaction.version", 2

func (b *Broker) addFeatures(response *kmsg.ApiVersionsResponse) {
	response.SupportedFeatures = []kmsg.ApiVersionsResponseSupportedFeature{{
		Name: featureName, MinVersion: 1, MaxVersion: ops.FeatureLevel,
	}}
	level := int16(b.featureLevel())
	response.FinalizedFeaturesEpoch = int64(level) // it only ever rises
	response.FinalizedFeatures = []kmsg.ApiVersionsResponseFinalizedFeature{{
		Name: featureName, MinVersionLevel: level, MaxVersionLevel: level,
	}}
	// These versions may change only with the feature level: the Java client ignores features whose epoch it has already seen.
	addFeature(response, transactionFeature, transactionVersion)
	addFeature(response, "group.version", 1)
	addFeature(response, "share.version", shareVersion)
	addFeature(response, "streams.version", 1)
}

func addFeature(response *kmsg.ApiVersionsResponse, name string, version int16) {
	response.SupportedFeatures = append(response.SupportedFeatures,
		kmsg.ApiVersionsResponseSupportedFeature{Name: name, MinVersion: version, MaxVersion: version})
	response.FinalizedFeatures = append(response.FinalizedFeatures,
		kmsg.ApiVersionsResponseFinalizedFeature{Name: name, MinVersionLevel: version, MaxVersionLevel: version})
}
