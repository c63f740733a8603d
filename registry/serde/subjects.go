package serde

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/sr"
	"golang.org/x/sync/errgroup"
)

const (
	// concurrentLookups is how many subjects LatestVersions asks for at a time.
	concurrentLookups = 8
	// maxSingleLookups is the number of subjects above which LatestVersions lists all schemas first.
	maxSingleLookups = 100
)

// LatestVersions returns the latest version of each subject that still exists, without its text and references.
func (c *Client) LatestVersions(ctx context.Context, subjects []string) ([]sr.SubjectSchema, error) {
	// The listing only saves requests. Some registries reject it, and its pages miss a subject if another is deleted meanwhile.
	listed := map[string]sr.SubjectSchema{}
	if len(subjects) > maxSingleLookups {
		all, _ := c.AllSchemas(sr.WithParams(ctx, sr.LatestOnly))
		for _, v := range all {
			if v.Version > listed[v.Subject].Version {
				listed[v.Subject] = withoutText(v)
			}
		}
	}
	versions := make([]sr.SubjectSchema, len(subjects))
	lookups, ctx := errgroup.WithContext(ctx)
	lookups.SetLimit(concurrentLookups)
	for i, subject := range subjects {
		if v, ok := listed[subject]; ok {
			versions[i] = v
			continue
		}
		lookups.Go(func() error {
			found, err := c.SchemaByVersion(ctx, subject, Latest)
			if response, ok := errors.AsType[*sr.ResponseError](err); ok && sr.IsNotFoundError(response.ErrorCode) {
				return nil
			}
			versions[i] = withoutText(found)
			return err
		})
	}
	err := lookups.Wait()
	return slices.DeleteFunc(versions, func(v sr.SubjectSchema) bool { return v.Subject == "" }), err
}

func withoutText(v sr.SubjectSchema) sr.SubjectSchema {
	v.Schema = sr.Schema{Type: v.Type}
	return v
}
