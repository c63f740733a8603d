package kubernetes

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/sleep"
)

const (
	// degradedAfter is how long a pod that is up to date may stay unhealthy before the rollout counts as finished without it.
	degradedAfter = time.Minute
	// reportAfter keeps the steps of a healthy rollout out of what Helm prints.
	reportAfter = 20 * time.Second
)

const advice = `The operator replaces a node only while all other nodes are voting, and continues automatically, even after Helm
has timed out. Repair the pod, upgrade with corrected values, or roll back. kubectl delete pod replaces a node
without this check.
`

// progress is how far the nodes or a pool of brokers are.
type progress struct{ state, waitsFor, warnings string }

// AwaitRollout returns once the nodes and the pools of brokers are up to date, and prints what holds them up.
func AwaitRollout(ctx context.Context, r Release, pools []string, out io.Writer) error {
	var last progress
	var since time.Time
	reported := false
	nextAdvice := advice
	for {
		now := r.progress(ctx, pools)
		if now != last {
			last = now
			since = time.Now()
			reported = false
		}
		switch {
		case now.state == stateComplete:
			return warn(out, now.warnings)
		case now.state == stateDegraded && time.Since(since) > degradedAfter:
			return warn(out, now.warnings, "all pods are up to date, but "+now.waitsFor, strings.TrimSpace(r.unreadyReasons(ctx)))
		case !reported && time.Since(since) > reportAfter:
			fmt.Fprintf(out, "waiting since %s: %s\n", since.UTC().Format(time.TimeOnly), now.waitsFor)
			fmt.Fprint(out, r.unreadyReasons(ctx), nextAdvice)
			reported = true
			nextAdvice = ""
		}
		if err := sleep.For(ctx, pollInterval); err != nil {
			return err
		}
	}
}

func warn(out io.Writer, warnings ...string) error {
	for _, warning := range warnings {
		if warning == "" {
			continue
		}
		if _, err := fmt.Fprintln(out, "warning:", warning); err != nil {
			return err
		}
	}
	return nil
}

// progress is that of the part which is furthest behind.
func (r Release) progress(ctx context.Context, pools []string) progress {
	all := r.nodesProgress(ctx)
	for _, name := range pools {
		pool := r.poolProgress(ctx, name)
		if all.state != stateRolling && pool.state != stateComplete {
			all.state = pool.state
			all.waitsFor = pool.waitsFor
		}
	}
	if all.state == stateRolling {
		return all
	}
	// The next hook makes one attempt, so the leader must have a new password by then. And the operator may not have seen the
	// last broker yet.
	cluster, err := r.currentStatus(ctx)
	if err != nil {
		return progress{state: stateRolling, waitsFor: "the administrator cannot read the cluster's status: " + err.Error()}
	}
	all.warnings = clusterWarnings(cluster)
	return all
}

func (r Release) currentStatus(ctx context.Context) (*api.ClusterStatusResponse, error) {
	var nodes statefulSet
	if err := r.call(ctx, http.MethodGet, r.path("statefulsets", r.Name), "", nil, &nodes); err != nil {
		return nil, err
	}
	return r.clusterStatus(ctx, &nodes)
}

func (r Release) nodesProgress(ctx context.Context) progress {
	set, setErr := r.statefulSet(ctx, r.Name)
	status, statusErr := get[configMap](ctx, r.Client, r.path("configmaps", r.Name+"-status"))
	if err := cmp.Or(setErr, statusErr); err != nil {
		return progress{state: stateRolling, waitsFor: err.Error()}
	}
	if set == nil || status == nil || status.Data[statusVersion] != set.version() {
		return progress{state: stateRolling, waitsFor: "the Deployment " + r.Name + "-operator has not reported yet"}
	}
	return progress{state: status.Data[statusState], waitsFor: status.Data[statusWaiting]}
}

func (r Release) poolProgress(ctx context.Context, name string) progress {
	set, err := r.statefulSet(ctx, name)
	switch {
	case err != nil:
		return progress{state: stateRolling, waitsFor: err.Error()}
	case set == nil || !set.observed():
		return progress{state: stateRolling, waitsFor: name + " has no status yet"}
	}
	waitsFor := fmt.Sprintf("of the %d pods of %s, %d are up to date and %d are ready",
		set.Spec.Replicas, name, set.Status.UpdatedReplicas, set.Status.ReadyReplicas)
	switch {
	case set.Status.UpdatedReplicas < set.Spec.Replicas || (set.Status.ReadyReplicas == 0 && set.Spec.Replicas > 0):
		return progress{state: stateRolling, waitsFor: waitsFor}
	case set.Status.ReadyReplicas < set.Spec.Replicas:
		return progress{state: stateDegraded, waitsFor: waitsFor}
	}
	return progress{state: stateComplete}
}
