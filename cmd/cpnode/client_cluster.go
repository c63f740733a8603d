package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/safetext"
)

// What a command notes about itself while it runs.
const (
	clusterAnnotation           = "cluster"
	repeatedEndpointsAnnotation = "repeated endpoints"
)

// identityPatience is how long each endpoint may take to name its cluster.
const identityPatience = 3 * time.Second

func annotate(cmd *cobra.Command, key, value string) {
	if cmd.Annotations == nil {
		cmd.Annotations = map[string]string{}
	}
	cmd.Annotations[key] = value
}

// nameCluster notes what a command acts on, for its confirmation.
func nameCluster(cmd *cobra.Command, name string) { annotate(cmd, clusterAnnotation, name) }

func nameClusterAt(cmd *cobra.Command, addresses ...string) {
	nameCluster(cmd, "Cluster at "+strings.Join(nameEach(addresses, safetext.WithoutCredentials), ","))
}

// clusterOf describes what a command acts on. The profile is part of that, since it may have been selected long ago.
func clusterOf(cmd *cobra.Command) string {
	name := cmd.Annotations[clusterAnnotation]
	if profile := profileOf(cmd); profile != "" {
		name += " (profile " + profile + ")"
	}
	return name
}

// checkOneCluster looks at a repeated --endpoints. That adds to the list, so whoever meant to replace an earlier
// value would act on the first cluster that responds.
func checkOneCluster(cmd *cobra.Command, c api.ClientConfig) error {
	if cmd.Annotations[repeatedEndpointsAnnotation] == "" || !isDestructive(cmd) {
		return nil
	}
	annotate(cmd, repeatedEndpointsAnnotation, "") // a command may make several clients
	var firstEndpoint, firstID string
	for _, endpoint := range c.Endpoints {
		id, err := clusterIDAt(cmd.Context(), c, endpoint)
		switch {
		case cmd.Context().Err() != nil:
			return interruptedBeforeChange(cmd.Context())
		case err != nil:
			warn(cmd, fmt.Sprintf("--endpoints is repeated, and the cluster of %s is not known: %v", endpoint, explainNoAnswer(err)))
		case firstID == "":
			firstEndpoint, firstID = endpoint, id
		case id != "" && id != firstID:
			return usagef("--endpoints is given more than once, for different clusters: %s is in %s, and %s in %s; give it once",
				firstEndpoint, firstID, endpoint, id)
		}
	}
	return nil
}

func clusterIDAt(ctx context.Context, c api.ClientConfig, endpoint string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, identityPatience)
	defer cancel()
	c.Endpoints, c.RetryFor = []string{endpoint}, 0
	client, err := api.NewClient(c)
	if err != nil {
		return "", err
	}
	defer client.Close()
	status, err := client.ClusterStatus(ctx, &api.ClusterStatusRequest{})
	if err != nil {
		return "", err
	}
	return status.ClusterID, nil
}
