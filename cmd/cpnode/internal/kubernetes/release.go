package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/textfile"
)

const (
	// filesDir has ca.crt, and the passwords admin and broker.
	filesDir       = "/etc/cpnode/"
	adminUser      = "cpnode-admin"
	clusterTimeout = 5 * time.Second
)

// Release is one installation of the chart.
type Release struct {
	*Client
	// Name is the release's name, and that of the nodes' StatefulSet.
	Name string
	// Overlap is how long a changed Secret may take to reach all pods.
	Overlap time.Duration
}

func (r Release) statefulSet(ctx context.Context, name string) (*statefulSet, error) {
	return get[statefulSet](ctx, r.Client, r.path("statefulsets", name))
}

func (r Release) secret(ctx context.Context, suffix string) (*secret, error) {
	return get[secret](ctx, r.Client, r.path("secrets", r.Name+"-"+suffix))
}

// listPods returns those with the label app.kubernetes.io/name.
func (r Release) listPods(ctx context.Context, name string) ([]*pod, error) {
	var list struct{ Items []*pod }
	err := r.call(ctx, http.MethodGet, r.path("pods")+"?labelSelector=app.kubernetes.io/name="+name, "", nil, &list)
	return list.Items, err
}

func (r Release) host(node string) string {
	return fmt.Sprintf("%s.%s-nodes.%s.svc", node, r.Name, r.namespace)
}

// connect returns a client of the administrator, with the files as they are now.
func (r Release) connect(nodes *statefulSet) (*api.Client, error) {
	c := api.DefaultClientConfig()
	for i := range max(nodes.Spec.Replicas, 1) {
		c.Endpoints = append(c.Endpoints, "https://"+r.host(nodes.podName(i))+":7443")
	}
	trusted, err := os.ReadFile(filesDir + "ca.crt")
	if err != nil {
		return nil, err
	}
	if c.Password, err = readPassword("admin"); err != nil {
		return nil, err
	}
	c.User = adminUser
	c.TLS = trusting(trusted)
	c.RetryFor = time.Second
	c.AttemptTimeout = clusterTimeout
	return api.NewClient(c)
}

func readPassword(key string) (string, error) {
	content, err := os.ReadFile(filesDir + key)
	if err != nil {
		return "", err
	}
	password, err := textfile.Secret(content)
	if err != nil {
		return "", fmt.Errorf("the password %s %w", key, err)
	}
	return password, nil
}

// leadersView returns the cluster's status only if a leader has polled the members.
func leadersView(ctx context.Context, cluster *api.Client) (*api.ClusterStatusResponse, error) {
	status, err := cluster.ClusterStatus(ctx, &api.ClusterStatusRequest{})
	if err != nil {
		return nil, err
	}
	if !status.Complete {
		return nil, errors.New("the cluster has no leader")
	}
	return status, nil
}

// clusterStatus logs in for one leadersView.
func (r Release) clusterStatus(ctx context.Context, nodes *statefulSet) (*api.ClusterStatusResponse, error) {
	cluster, err := r.connect(nodes)
	if err != nil {
		return nil, err
	}
	defer cluster.Close()
	return leadersView(ctx, cluster)
}

func memberNames(status *api.ClusterStatusResponse) (names []string) {
	for _, m := range status.Members {
		names = append(names, m.NodeID)
	}
	slices.Sort(names)
	return slices.Compact(names)
}
