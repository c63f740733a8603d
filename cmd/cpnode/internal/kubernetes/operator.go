package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/sleep"
)

const (
	pollInterval = time.Second
	// restInterval is how often the operator logs in to a cluster in which nothing changes.
	restInterval = time.Minute
	passTimeout  = time.Minute
)

// The keys of the ConfigMap RELEASE-status.
const (
	statusVersion  = "version"  // of the nodes' StatefulSet, which the other keys describe
	statusState    = "state"    // one of the states below
	statusWaiting  = "waiting"  // what for
	statusMembers  = "members"  // the last known; the chart reads it
	statusWarnings = "warnings" // one in a line
	statusReasons  = "reasons"  // why pods are not ready, one in a line
)

const (
	stateComplete = "complete"
	stateDegraded = "degraded" // no pod is outdated and there is a leader, but a node is unhealthy
	stateRolling  = "rolling"
)

type operator struct {
	Release
	logger *slog.Logger
	// restUntil is when the cluster is next contacted, unless the inputs cease to be restingOn.
	restUntil time.Time
	restingOn string
}

// Operate runs until ctx ends.
func Operate(ctx context.Context, release Release, logger *slog.Logger) {
	o := &operator{Release: release, logger: logger}
	reported := ""
	for ctx.Err() == nil {
		switch err := o.pass(ctx); {
		case err == nil:
			reported = ""
		case ctx.Err() == nil && err.Error() != reported:
			reported = err.Error()
			logger.Error("retrying", "error", err)
		}
		sleep.For(ctx, pollInterval)
	}
}

func (o *operator) pass(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, passTimeout)
	defer cancel()
	r, err := o.readPods(ctx)
	if err != nil || r == nil {
		return err
	}
	login, err := o.readBrokerLogin(ctx)
	if err != nil {
		return err
	}
	brokers, err := o.listPods(ctx, o.Name+"-broker")
	if err != nil {
		return err
	}
	var inputs strings.Builder
	inputs.WriteString(login.token + login.fingerprint() + r.set.version())
	for _, name := range slices.Sorted(maps.Keys(r.pods)) {
		inputs.WriteString("/" + r.pods[name].Metadata.ResourceVersion)
	}
	for _, p := range brokers { // the warnings are about them
		inputs.WriteString("/" + p.Metadata.ResourceVersion)
	}
	if inputs.String() == o.restingOn && r.now.Before(o.restUntil) {
		return nil
	}
	status, err := o.reconcile(ctx, r, login)
	if err == nil && status[statusState] == stateComplete {
		o.restingOn = inputs.String()
		o.restUntil = r.now.Add(min(restInterval, o.Overlap))
	}
	status[statusReasons] = o.unreadyReasons(ctx)
	return errors.Join(err, o.publish(ctx, status))
}

// readPods returns nil while the StatefulSet is absent or its controller has not seen a change.
func (o *operator) readPods(ctx context.Context) (*rollout, error) {
	set, err := o.statefulSet(ctx, o.Name)
	if err != nil || set == nil || !set.observed() || set.Metadata.DeletionTimestamp != nil {
		return nil, err
	}
	pods, err := o.listPods(ctx, o.Name)
	if err != nil {
		return nil, err
	}
	var status configMap
	if err := o.call(ctx, http.MethodGet, o.path("configmaps", o.Name+"-status"), "", nil, &status); err != nil {
		return nil, err
	}
	r := &rollout{set: set, pods: map[string]*pod{}, members: strings.Split(status.Data[statusMembers], ","), now: time.Now()}
	for _, p := range pods {
		if ordinal(o.Name, p.Metadata.Name) >= 0 {
			r.pods[p.Metadata.Name] = p
		}
	}
	return r, nil
}

// reconcile returns the status to publish, also beside an error.
func (o *operator) reconcile(ctx context.Context, r *rollout, login *brokerLogin) (status map[string]string, err error) {
	cluster, err := o.connect(r.set)
	if err != nil {
		return map[string]string{statusVersion: r.set.version(), statusState: stateRolling, statusWaiting: err.Error()}, err
	}
	defer cluster.Close()
	r.cluster, r.clusterErr = leadersView(ctx, cluster)
	if r.cluster != nil {
		r.members = memberNames(r.cluster)
	}
	next := r.next()
	if next.replace != nil {
		next.waitsFor = next.replace.Metadata.Name + " is being replaced"
		err = o.replace(ctx, r, next.replace)
	}
	if r.cluster != nil {
		err = errors.Join(err, o.join(ctx, cluster, r), login.reconcile(ctx, cluster))
	}
	return describe(r, next, err), err
}

func describe(r *rollout, next step, err error) map[string]string {
	waitsFor := []string{r.surplus(), next.waitsFor}
	if err != nil {
		waitsFor = append(waitsFor, err.Error())
	}
	waitsFor = slices.DeleteFunc(waitsFor, func(text string) bool { return text == "" })
	status := map[string]string{
		statusVersion: r.set.version(), statusState: stateRolling, statusWaiting: strings.Join(waitsFor, "; "), statusWarnings: "",
	}
	if r.cluster == nil {
		return status
	}
	status[statusMembers] = strings.Join(r.members, ",")
	status[statusWarnings] = clusterWarnings(r.cluster)
	switch {
	case status[statusWaiting] == "":
		status[statusState] = stateComplete
	case err == nil && len(r.outdated()) == 0:
		status[statusState] = stateDegraded
	}
	return status
}

// replace has the StatefulSet's controller create the pod again, with the new revision.
func (o *operator) replace(ctx context.Context, r *rollout, p *pod) error {
	if r.set.Spec.UpdateStrategy.Type != "OnDelete" { // after a rollback to a chart without an operator
		return errors.New("the StatefulSet replaces its pods itself, because its updateStrategy is not OnDelete")
	}
	name := p.Metadata.Name
	options := object{"preconditions": object{"uid": p.Metadata.UID}}
	if !p.ready() { // the disruption budget would protect it while others are unready too
		return o.send(ctx, http.MethodDelete, o.path("pods", name), options)
	}
	// An eviction is atomic with those of a machine's drain, so the two cannot stop a node each.
	eviction := object{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": object{"name": name}, "deleteOptions": options}
	return o.send(ctx, http.MethodPost, o.path("pods", name, "eviction"), eviction)
}

// join adds the running nodes that are not members.
func (o *operator) join(ctx context.Context, cluster *api.Client, r *rollout) error {
	for i := range r.set.Spec.Replicas {
		name := r.set.podName(i)
		if r.isMember(name) || !isRunning(r.pods[name]) {
			continue
		}
		if _, err := cluster.ClusterJoin(ctx, &api.ClusterJoinRequest{NodeID: name, RaftAddr: o.host(name) + ":7490"}); err != nil {
			return fmt.Errorf("%s cannot join: %w (if it was removed, lower nodes.replicas, or delete its volume claim and its pod)",
				name, err)
		}
		o.logger.Info("joined a node", "node", name)
	}
	return nil
}

// publish writes and logs the status if it has changed. Keys that it lacks keep their values.
func (o *operator) publish(ctx context.Context, status map[string]string) error {
	path := o.path("configmaps", o.Name+"-status")
	var present configMap
	if err := o.call(ctx, http.MethodGet, path, "", nil, &present); err != nil {
		return err
	}
	changed := maps.Clone(status)
	maps.DeleteFunc(changed, func(key, value string) bool { return present.Data[key] == value })
	if len(changed) == 0 {
		return nil
	}
	o.logger.Info("rollout", "state", status[statusState], "waiting", status[statusWaiting])
	if warnings := changed[statusWarnings]; warnings != "" {
		o.logger.Warn(warnings)
	}
	return o.patch(ctx, path, object{"data": status})
}
