package kubernetes

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
)

// lastAppliedAnnotation is what kubectl and Argo CD compare a manifest with, to find the fields that it has dropped.
const lastAppliedAnnotation = "kubectl.kubernetes.io/last-applied-configuration"

// handOverReplicas passes the number of brokers between the manifest and the autoscaler. Otherwise Kubernetes would reset it to 1
// when the manifest drops it, and report a conflict when the manifest takes it back.
func (r Release) handOverReplicas(ctx context.Context, plan Plan) (changes []change, _ error) {
	for _, name := range plan.Pools {
		set, err := r.statefulSet(ctx, name)
		switch {
		case err != nil:
			return nil, err
		case set == nil:
		case plan.Autoscaling:
			changes = append(changes, change{"leaving the size of " + name + " to its autoscaler", func(ctx context.Context) error {
				return r.holdReplicas(ctx, name)
			}})
		case slices.ContainsFunc(set.Metadata.ManagedFields, isScaler):
			changes = append(changes, change{"returning the size of " + name + " to the chart", func(ctx context.Context) error {
				return r.releaseReplicas(ctx, name)
			}})
		}
	}
	return changes, nil
}

// isScaler reports whether an entry of managedFields owns nothing but the number of replicas.
func isScaler(entry object) bool {
	return entry["subresource"] == "scale" || (entry["manager"] == fieldManager && entry["operation"] == "Apply")
}

// holdReplicas becomes a second owner of the field. If the autoscaler changes it meanwhile, the conflict fails the hook.
func (r Release) holdReplicas(ctx context.Context, name string) error {
	path := r.path("statefulsets", name)
	var set statefulSet
	if err := r.call(ctx, http.MethodGet, path, "", nil, &set); err != nil {
		return err
	}
	held := object{"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": object{"name": name}}
	held["spec"] = object{"replicas": set.Spec.Replicas}
	if err := r.call(ctx, http.MethodPatch, path+"?fieldManager="+fieldManager, "application/apply-patch+yaml", held, nil); err != nil {
		return err
	}
	var applied object
	_ = json.Unmarshal([]byte(set.Metadata.Annotations[lastAppliedAnnotation]), &applied) // Helm does not set it
	spec, _ := applied["spec"].(object)
	if spec["replicas"] == nil {
		return nil
	}
	delete(spec, "replicas")
	encoded, err := json.Marshal(applied)
	if err != nil {
		return err
	}
	return r.patch(ctx, path, object{"metadata": object{"annotations": object{lastAppliedAnnotation: string(encoded)}}})
}

func (r Release) releaseReplicas(ctx context.Context, name string) error {
	path := r.path("statefulsets", name)
	var set statefulSet
	if err := r.call(ctx, http.MethodGet, path, "", nil, &set); err != nil {
		return err
	}
	return r.patch(ctx, path, object{"metadata": object{"managedFields": slices.DeleteFunc(set.Metadata.ManagedFields, isScaler)}})
}
