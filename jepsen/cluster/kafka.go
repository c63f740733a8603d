package cluster

import (
	"github.com/cpnode/cpnode/internal/localcluster"
	"github.com/cpnode/cpnode/internal/loopback"
)

// OpenKafkaPorts gives each node a Kafka listener, from its next start on.
func OpenKafkaPorts(c *localcluster.Cluster) (err error) {
	for _, n := range c.Nodes {
		if n.KafkaAddr, err = loopback.FreeAddr(); err != nil {
			return err
		}
	}
	return nil
}
