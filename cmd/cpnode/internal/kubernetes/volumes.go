package kubernetes

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"strings"

	"github.com/cpnode/cpnode/internal/base/sleep"
)

// resizeVolumes expands the nodes' claims. A StatefulSet's claim template is immutable, so if that differs, the StatefulSet is
// deleted without its pods. The one that Helm then creates adopts them, and restarts none.
func (r Release) resizeVolumes(ctx context.Context, plan Plan) (changes []change, _ error) {
	set, err := r.statefulSet(ctx, r.Name)
	if err != nil || set == nil || len(set.Spec.VolumeClaimTemplates) == 0 {
		return nil, err
	}
	size := parseQuantity(plan.Storage)
	if !(size > 0) {
		return nil, fmt.Errorf("nodes.storage: %q is not a size, such as 20Gi", plan.Storage)
	}
	template := set.Spec.VolumeClaimTemplates[0].Spec
	if parseQuantity(template.Resources.Requests.Storage) == size && template.StorageClassName == plan.StorageClass {
		return nil, nil
	}
	for i := range plan.Nodes {
		more, err := r.expandClaim(ctx, "state-"+set.podName(i), plan.Storage)
		if err != nil {
			return nil, err
		}
		changes = append(changes, more...)
	}
	description := "replacing the StatefulSet " + r.Name + " for its volume template; the pods keep running, and no volume shrinks or moves"
	return append(changes, change{description, r.orphanNodes}), nil
}

func (r Release) expandClaim(ctx context.Context, name, size string) ([]change, error) {
	path := r.path("persistentvolumeclaims", name)
	present, err := get[claim](ctx, r.Client, path)
	if err != nil || present == nil || parseQuantity(present.Spec.Resources.Requests.Storage) >= parseQuantity(size) {
		return nil, err
	}
	larger := object{"spec": object{"resources": object{"requests": object{"storage": size}}}}
	if err := r.patch(ctx, path+"?dryRun=All", larger); err != nil {
		return nil, fmt.Errorf("nodes.storage: %s cannot grow (%w): allow its storage class to expand volumes, or run `kubectl -n "+
			"%s delete statefulset %s --cascade=orphan`, upgrade, and replace one volume at a time",
			name, err, r.namespace, r.Name)
	}
	return []change{{"expanding " + name + " to " + size, func(ctx context.Context) error { return r.patch(ctx, path, larger) }}}, nil
}

func (r Release) orphanNodes(ctx context.Context) error {
	if err := r.send(ctx, http.MethodDelete, r.path("statefulsets", r.Name), object{"propagationPolicy": "Orphan"}); err != nil {
		return err
	}
	for { // the Job's deadline bounds this
		set, err := r.statefulSet(ctx, r.Name)
		if err == nil && set == nil {
			return nil
		}
		if err := sleep.For(ctx, pollInterval); err != nil {
			return err
		}
	}
}

// parseQuantity returns the bytes of a size such as 20Gi or 1.5T, and 0 for any other text.
func parseQuantity(text string) float64 {
	base := 1000.0
	if number, isBinary := strings.CutSuffix(text, "i"); isBinary {
		text = strings.Replace(number, "K", "k", 1)
		base = 1024
	}
	scale := 1.0
	for i, suffix := range "kMGTPE" {
		if number, found := strings.CutSuffix(text, string(suffix)); found {
			text = number
			scale = math.Pow(base, float64(i+1))
			break
		}
	}
	number, err := strconv.ParseFloat(text, 64)
	if err != nil {
		return 0
	}
	return number * scale
}
