package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/safetext"
)

// What a command notes about itself while it runs.
const (
	clusterAnnotation  = "cluster"
	repeatedAnnotation = "repeated " // and the name of a flag with addresses
	checkedAnnotation  = "checked "  // likewise
)

// identityRequests is how many addresses are asked for their cluster at a time.
const identityRequests = 16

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

// checkOneCluster compares the clusters at the addresses of a flag, since a command acts on whichever responds first.
// Asking takes time, so a command that destroys nothing does it only for a repeated flag, and warns.
func checkOneCluster(cmd *cobra.Command, flag string, addresses []string, idAt func(context.Context, string) (string, error)) error {
	isBroker := cmd.Flags().Lookup("profile") == nil // it keeps to one cluster by itself
	wanted := isDestructive(cmd) || cmd.Annotations[repeatedAnnotation+flag] != ""
	if len(addresses) < 2 || isBroker || !wanted || cmd.Annotations[checkedAnnotation+flag] != "" {
		return nil
	}
	annotate(cmd, checkedAnnotation+flag, "true") // a command may make several clients
	ids, errs := clusterIDs(cmd.Context(), addresses, idAt)
	if cmd.Context().Err() != nil {
		return interruptedBeforeChange(cmd.Context())
	}
	addresses = nameEach(addresses, safetext.WithoutCredentials)
	first := slices.IndexFunc(ids, func(id string) bool { return id != "" })
	other := slices.IndexFunc(ids, func(id string) bool { return id != "" && id != ids[first] })
	if other >= 0 {
		conflict := fmt.Sprintf("--%s: the addresses are for different clusters: %s is in %s, and %s in %s; name those of one",
			flag, addresses[first], ids[first], addresses[other], ids[other])
		if isDestructive(cmd) {
			return usagef("%s", conflict)
		}
		warn(cmd, conflict)
	}
	if i := slices.IndexFunc(errs, mayBeAnotherCluster); i >= 0 {
		warn(cmd, fmt.Sprintf("--%s: cannot tell whether %s is in the same cluster as the others: %v",
			flag, addresses[i], explainNoAnswer(errs[i])))
	}
	return nil
}

// mayBeAnotherCluster is false for a process that is down: the command cannot act there either.
func mayBeAnotherCluster(err error) bool { return err != nil && !errors.Is(err, syscall.ECONNREFUSED) }

func clusterIDs(ctx context.Context, addresses []string, idAt func(context.Context, string) (string, error)) ([]string, []error) {
	ids, errs := make([]string, len(addresses)), make([]error, len(addresses))
	var requests errgroup.Group
	requests.SetLimit(identityRequests)
	for i, address := range addresses {
		requests.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, identityPatience)
			defer cancel()
			ids[i], errs[i] = idAt(ctx, address)
			return nil
		})
	}
	_ = requests.Wait() // the errors are in errs
	return ids, errs
}

func clusterIDAt(ctx context.Context, c api.ClientConfig, endpoint string) (string, error) {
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
