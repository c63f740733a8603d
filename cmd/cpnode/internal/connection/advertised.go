package connection

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/admin/kafkaclient"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
)

// Behind a port mapping, the address that a broker advertises may lead nowhere, or to the cluster of another container.

const advertisedCure = "set kafka.advertised.addr to the address that clients use, or choose another listener with --bootstrap-server"

// connectToBootstrap only warns of an address that leads nowhere, because some commands need nothing but the bootstrap address.
func connectToBootstrap(ctx context.Context, cmd *cobra.Command, c kafkaclient.Config) (*kafkaclient.Client, error) {
	client, err := kafkaclient.Connect(ctx, c)
	if err != nil {
		return nil, err
	}
	switch err := client.CheckAdvertised(ctx, c.Brokers); {
	case errors.Is(err, kafkaclient.ErrOtherCluster):
		client.Close()
		return nil, cli.Usagef("%v: %s", err, advertisedCure)
	case err != nil && ctx.Err() == nil:
		output.Warn(cmd, fmt.Sprintf("%v: %s", err, advertisedCure))
	}
	return client, nil
}

// connectToCluster connects to addresses that a node has reported. clusterID is empty if the node is not part of a cluster yet.
func connectToCluster(ctx context.Context, c kafkaclient.Config, clusterID string) (*kafkaclient.Client, error) {
	client, err := kafkaclient.Connect(ctx, c)
	if err != nil || clusterID == "" {
		return client, err
	}
	found, err := client.ClusterID(ctx)
	if err == nil && found != clusterID {
		err = fmt.Errorf("the node advertises %s, which %w: %s", strings.Join(c.Brokers, ","), kafkaclient.ErrOtherCluster, advertisedCure)
	}
	if err != nil {
		client.Close()
		return nil, err
	}
	return client, nil
}
