package kubernetes

import (
	"context"
	"crypto/rand"
	"maps"
	"net/http"
)

// generatePasswords adds those that RELEASE-passwords lacks.
func (r Release) generatePasswords(ctx context.Context, plan Plan) ([]change, error) {
	if !plan.Passwords {
		return nil, nil
	}
	present, err := r.secret(ctx, "passwords")
	if err != nil {
		return nil, err
	}
	missing := map[string][]byte{}
	for _, key := range []string{"admin", "broker", "metrics"} {
		if present == nil || len(present.Data[key]) == 0 {
			missing[key] = []byte(rand.Text())
		}
	}
	if len(missing) == 0 {
		return nil, nil
	}
	return []change{r.writeSecret("passwords", present, missing, nil)}, nil
}

// writeSecret creates a Secret, or adds to the present one.
func (r Release) writeSecret(suffix string, present *secret, data map[string][]byte, annotations map[string]string) change {
	name := r.Name + "-" + suffix
	all := keepAnnotations()
	maps.Copy(all, annotations)
	meta := object{"name": name, "annotations": all}
	if present == nil {
		return change{"creating the Secret " + name, func(ctx context.Context) error {
			return r.send(ctx, http.MethodPost, r.path("secrets"), object{"metadata": meta, "data": data})
		}}
	}
	return change{"updating the Secret " + name, func(ctx context.Context) error {
		meta["uid"] = present.Metadata.UID
		return r.patch(ctx, r.path("secrets", name), object{"metadata": meta, "data": data})
	}}
}
