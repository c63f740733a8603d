package connection

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/guard"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/lists"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/internal/base/safetext"
	"github.com/cpnode/cpnode/ops"
)

// checkedAnnotation, followed by the name of a flag with addresses, notes that their clusters were compared.
const checkedAnnotation = "checked "

// identityRequests is how many addresses are asked for their cluster at a time.
const identityRequests = 16

// IdentityPatience is how long each endpoint may take to name its cluster.
const IdentityPatience = 3 * time.Second

// checkOneCluster compares the clusters at the addresses of a flag, since a command acts on whichever responds first.
// Asking takes time, so a command that destroys nothing does it only for a repeated flag, and warns.
func checkOneCluster(cmd *cobra.Command, flag string, addresses []string, idAt func(context.Context, string) (string, error)) error {
	isBroker := cmd.Flags().Lookup("profile") == nil // it keeps to one cluster by itself
	wanted := guard.IsDestructive(cmd) || cmd.Annotations[guard.RepeatedAnnotation+flag] != ""
	if len(addresses) < 2 || isBroker || !wanted || cmd.Annotations[checkedAnnotation+flag] != "" {
		return nil
	}
	cli.Annotate(cmd, checkedAnnotation+flag, "true") // a command may make several clients
	ids, errs := clusterIDs(cmd.Context(), addresses, idAt)
	if cmd.Context().Err() != nil {
		return guard.InterruptedBeforeChange(cmd.Context())
	}
	addresses = lists.Map(addresses, safetext.WithoutCredentials)
	first := slices.IndexFunc(ids, func(id string) bool { return id != "" })
	other := slices.IndexFunc(ids, func(id string) bool { return id != "" && id != ids[first] })
	if other >= 0 {
		conflict := fmt.Sprintf("--%s: the addresses are for different clusters: %s is in %s, "+
			"and %s in %s; specify the addresses of one cluster",
			flag, addresses[first], ids[first], addresses[other], ids[other])
		if guard.IsDestructive(cmd) {
			return cli.Usagef("%s", conflict)
		}
		output.Warn(cmd, conflict)
	}
	if i := slices.IndexFunc(errs, mayBeAnotherCluster); i >= 0 {
		output.Warn(cmd, fmt.Sprintf("--%s: cannot determine whether %s is in the same cluster as the others: %v",
			flag, addresses[i], ExplainNoAnswer(errs[i])))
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
			ctx, cancel := context.WithTimeout(ctx, IdentityPatience)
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
	// Every user may ask this, whereas the status would be denied to a team.
	viewer, err := client.Viewer(ctx, &console.ViewerRequest{})
	if err != nil && !ops.HasCode(err, ops.UnknownOperation) {
		return "", err
	}
	if err == nil && viewer.ClusterID != "" {
		return viewer.ClusterID, nil
	}
	// The node is not part of a cluster yet, or a proxy does not pass on the routes of the web UI.
	status, err := client.ClusterStatus(ctx, &api.ClusterStatusRequest{})
	if err != nil {
		return "", err
	}
	return status.ClusterID, nil
}
