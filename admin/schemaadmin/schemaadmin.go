// Package schemaadmin plans the registration of a schema, reads how people name a version or a reference, and checks the subjects that
// a topic's config needs. The command line and the web UI share it.
package schemaadmin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
)

// latest stands for a subject's newest version in requests to a registry.
const latest = -1

// SplitVersion reads SUBJECT[:VERSION]. A subject that ends like a version needs :latest after it.
func SplitVersion(text string) (subject string, version int) {
	subject, versionText, _ := strings.CutLast(text, ":")
	if version, err := strconv.Atoi(versionText); subject != "" && err == nil {
		return subject, version
	}
	return strings.TrimSuffix(text, ":latest"), latest
}

// ErrReference is the error of a text that is not in the form of a reference.
var ErrReference = errors.New("is not NAME=SUBJECT or NAME=SUBJECT:VERSION")

// Resolve reads a reference, NAME=SUBJECT[:VERSION], and asks the registry for its version.
func Resolve(ctx context.Context, registry *sr.Client, text string) (sr.SchemaReference, error) {
	name, target, _ := strings.Cut(text, "=")
	if name == "" || target == "" {
		return sr.SchemaReference{}, fmt.Errorf("%q %w", text, ErrReference)
	}
	subject, version := SplitVersion(target)
	found, err := registry.SchemaByVersion(ctx, subject, version)
	return sr.SchemaReference{Name: name, Subject: subject, Version: found.Version}, err
}

// Check asks whether a schema could be the next version of a subject, and for the reasons if it could not.
func Check(ctx context.Context, registry *sr.Client, subject string, schema sr.Schema) (sr.CheckCompatibilityResult, error) {
	verdict := sr.CheckCompatibilityResult{Messages: []string{}}
	path := "/compatibility/subjects/" + url.PathEscape(subject) + "/versions"
	err := registry.Do(sr.WithParams(ctx, sr.Verbose), http.MethodPost, path, schema, &verdict)
	return verdict, err
}
