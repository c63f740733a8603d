package kafkaclient

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// advertisedTimeout bounds the look at an advertised address, which only serves a warning if it fails.
const advertisedTimeout = 2 * time.Second

// ErrOtherCluster is the result of an advertised address at which another cluster listens, as behind a wrong port mapping.
var ErrOtherCluster = errors.New("leads to another cluster")

// ClusterID is empty if the brokers report none.
func (c *Client) ClusterID(ctx context.Context) (string, error) {
	metadata, err := c.admin.BrokerMetadata(ctx)
	return metadata.Cluster, err
}

// CheckAdvertised tries the address that a cluster of one broker advertises, unless that is one of the bootstrap addresses. Records
// and groups go there. Of several brokers one may just be down, so those are not tried.
func (c *Client) CheckAdvertised(ctx context.Context, bootstrap []string) error {
	ctx, cancel := context.WithTimeout(ctx, advertisedTimeout)
	defer cancel()
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{} // nil would mean all
	seen, err := request.RequestWith(ctx, c.kafka.SeedBrokers()[0])
	if err != nil || len(seen.Brokers) != 1 {
		return nil //nolint:nilerr // another bootstrap address has responded, or the command reports it
	}
	only := seen.Brokers[0]
	addr := brokerAddr(only.Host, only.Port)
	if slices.Contains(bootstrap, addr) {
		return nil
	}
	there, err := request.RequestWith(ctx, c.kafka.Broker(int(only.NodeID)))
	switch {
	case err != nil:
		return fmt.Errorf("the broker advertises %s, which cannot be reached from here", addr)
	case seen.ClusterID != nil && there.ClusterID != nil && *seen.ClusterID != *there.ClusterID:
		return fmt.Errorf("the broker advertises %s, which %w", addr, ErrOtherCluster)
	}
	return nil
}
