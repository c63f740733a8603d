package kubernetes

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
)

// Unchanged ends a hook's rejection. Helm leaves a rollback whose hook has failed pending, and a hook cannot tell one from an
// upgrade. Another rollback is no cure, because the hooks may reject that too.
func Unchanged(release string) string {
	return "nothing was changed (if this was a rollback, Helm rejects further upgrades until you run " +
		"`kubectl delete secret -l owner=helm,name=" + release + ",status=pending-rollback` in the release's namespace)"
}

// Plan is what the chart is about to apply.
type Plan struct {
	// Nodes is the number of nodes, and Storage and StorageClass describe their volumes.
	Nodes                 int
	Storage, StorageClass string
	// Pools are the StatefulSets of the brokers, and Autoscaling is whether they get autoscalers.
	Pools       []string
	Autoscaling bool
	// Passwords is whether the chart generates them.
	Passwords bool
	// Authorities name the CAs that are trusted, of which the first signs Certificates. Both are empty unless the chart
	// generates them.
	Authorities  []string
	Certificates []Certificate
}

// change is a write that has been decided on.
type change struct {
	description string
	apply       func(context.Context) error
}

// Prepare makes no change unless all checks pass.
func Prepare(ctx context.Context, r Release, plan Plan, out io.Writer) error {
	nodes, err := r.statefulSet(ctx, r.Name)
	if err != nil {
		return err
	}
	unchanged := Unchanged(r.Name)
	if nodes == nil {
		if err := r.checkClaims(ctx, plan.Nodes); err != nil {
			return fmt.Errorf("nodes.replicas: %w; %s", err, unchanged)
		}
	}
	if err := r.checkNodeCount(ctx, nodes, plan.Nodes); err != nil {
		return fmt.Errorf("nodes.replicas: %w; %s", err, unchanged)
	}
	if err := r.checkAddedClaims(ctx, nodes, plan.Nodes); err != nil {
		return fmt.Errorf("nodes.replicas: %w; %s", err, unchanged)
	}
	var changes []change
	// The volumes come last, because the StatefulSet is then absent until Helm creates it.
	for _, decide := range []func(context.Context, Plan) ([]change, error){
		r.generatePasswords, r.issueCertificates, r.handOverReplicas, r.resizeVolumes,
	} {
		more, err := decide(ctx, plan)
		if err != nil {
			return fmt.Errorf("%w; %s", err, unchanged)
		}
		changes = append(changes, more...)
	}
	for _, c := range changes {
		fmt.Fprintln(out, c.description)
		if err := c.apply(ctx); err != nil {
			return err
		}
	}
	return nil
}

// checkNodeCount rejects a number that would stop a member. A vote that is merely switched off still counts towards the quorum.
func (r Release) checkNodeCount(ctx context.Context, nodes *statefulSet, count int) error {
	if nodes == nil || count >= nodes.Spec.Replicas {
		return nil
	}
	members, err := r.members(ctx, nodes)
	if err != nil {
		return fmt.Errorf("cannot go from %d to %d while the members are unknown (%w): repair the cluster first",
			nodes.Spec.Replicas, count, err)
	}
	return r.checkSurplus(members, count)
}

// checkClaims rejects an install on the volumes of a larger cluster. No node runs then that could name the members.
func (r Release) checkClaims(ctx context.Context, count int) error {
	claims, err := r.listClaims(ctx)
	if err != nil {
		return err
	}
	var surplus []string
	isReused := false
	for _, c := range claims {
		switch n := ordinal("state-"+r.Name, c.Metadata.Name); {
		case n >= count:
			surplus = append(surplus, c.Metadata.Name)
		case n >= 0:
			isReused = true
		}
	}
	if !isReused || len(surplus) == 0 {
		return nil
	}
	return fmt.Errorf("%d would leave the volume claims %s without a pod: install with as many nodes as before, "+
		"or delete the claims of nodes that were removed from the cluster", count, strings.Join(surplus, " and "))
}

// checkAddedClaims rejects more nodes if one would start on the volume of a removed node, which can never join. Without a leader
// it passes, because the added nodes may be members that the quorum needs.
func (r Release) checkAddedClaims(ctx context.Context, nodes *statefulSet, count int) error {
	if nodes == nil || count <= nodes.Spec.Replicas {
		return nil
	}
	claims, err := r.listClaims(ctx)
	if err != nil {
		return err
	}
	members, err := r.members(ctx, nodes)
	isKnown := err == nil
	var stale []string
	for _, c := range claims {
		n := ordinal("state-"+r.Name, c.Metadata.Name)
		isAdded := n >= nodes.Spec.Replicas && n < count && c.Metadata.DeletionTimestamp == nil
		if isAdded && isKnown && !slices.Contains(members, nodes.podName(n)) {
			stale = append(stale, c.Metadata.Name)
		}
	}
	if len(stale) == 0 {
		return nil
	}
	return fmt.Errorf("%d would start nodes on the volumes of former members: first run `kubectl -n %s delete pvc %s`",
		count, r.namespace, strings.Join(stale, " "))
}

func (r Release) listClaims(ctx context.Context) ([]resource, error) {
	var list struct{ Items []resource }
	err := r.call(ctx, http.MethodGet, r.path("persistentvolumeclaims"), "", nil, &list)
	return list.Items, err
}

func (r Release) checkSurplus(members []string, count int) error {
	surplus := slices.DeleteFunc(members, func(name string) bool { return ordinal(r.Name, name) < count })
	if len(surplus) == 0 {
		return nil
	}
	return fmt.Errorf("%d would stop the members %s: first remove each with `kubectl -n %s exec %s-0 -- cpnode cluster "+
		"remove NAME --yes --data-dir /var/lib/cpnode/data`, or keep the current number",
		count, strings.Join(surplus, " and "), r.namespace, r.Name)
}

func (r Release) members(ctx context.Context, nodes *statefulSet) ([]string, error) {
	status, err := r.clusterStatus(ctx, nodes)
	if err != nil {
		return nil, err
	}
	return memberNames(status), nil
}

// keepAnnotations keep Helm and Argo CD from deleting an object that is not in the manifest.
func keepAnnotations() map[string]string {
	return map[string]string{
		"helm.sh/resource-policy":            "keep",
		"argocd.argoproj.io/sync-options":    "Prune=false",
		"argocd.argoproj.io/compare-options": "IgnoreExtraneous",
	}
}
