//go:build ignore

// Package srfake replaces franz-go's mock of a schema registry, so that the mock's tests run against cpnode: see sr-suite.
package srfake

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"regexp"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
)

var (
	ctx    = context.Background()
	target = must(url.Parse(os.Getenv("REGISTRY_URL")))
	client = must(sr.NewClient(sr.URLs(target.String())))
	guid   = regexp.MustCompile(`"guid":"[^"]*",`)
	onlyID = regexp.MustCompile(`^{("id":\d+)}$`)
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// Registry is a proxy in front of cpnode's. It removes GUIDs, which the mock makes up in its own way.
type Registry struct{ proxy *httptest.Server }

// Option prepares a registry.
type Option func(*Registry)

// WithAuth does nothing; the tests of the mock's own middleware are not run.
func WithAuth(string) Option { return func(*Registry) {} }

// WithGlobalCompat sets the global level.
func WithGlobalCompat(level sr.CompatibilityLevel) Option {
	return func(r *Registry) { r.SetCompat(sr.GlobalSubject, level) }
}

// New empties cpnode's registry.
func New(options ...Option) *Registry {
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.ModifyResponse = func(r *http.Response) error {
		body, err := io.ReadAll(r.Body)
		r.Header.Del("Content-Length")
		r.Body = io.NopCloser(bytes.NewReader(guid.ReplaceAll(body, nil)))
		return err
	}
	r := &Registry{httptest.NewServer(proxy)}
	r.Reset()
	for _, apply := range options {
		apply(r)
	}
	return r
}

// URL is that of the proxy.
func (r *Registry) URL() string { return r.proxy.URL }

// Close stops the proxy.
func (r *Registry) Close() { r.proxy.Close() }

// Reset deletes the registry's topic.
func (r *Registry) Reset() {
	var topic struct {
		ID string `json:"topic_id"`
	}
	post("describe-topic", `{"topic_name": "_schemas"}`, &topic)
	post("delete-topics", `{"topic_ids": ["`+topic.ID+`"]}`, new(any))
	must(client.Subjects(ctx))
}

func post(operation, body string, result any) {
	response := must(http.Post(os.Getenv("NODE_URL")+"/v1/"+operation, "application/json", strings.NewReader(body)))
	defer response.Body.Close()
	must(0, json.NewDecoder(response.Body).Decode(result))
}

// SeedSchema imports a schema. A test whose schema is refused fails by its own checks.
func (r *Registry) SeedSchema(subject string, version, id int, schema sr.Schema) {
	r.SetMode(subject, sr.ModeImport)
	_, _ = client.RegisterSchema(ctx, subject, schema, id, version)
	client.ResetMode(ctx, subject)
}

// SetCompat sets a level.
func (r *Registry) SetCompat(subject string, level sr.CompatibilityLevel) {
	client.SetCompatibility(ctx, sr.SetCompatibility{Level: level}, subject)
}

// SetMode sets a mode.
func (r *Registry) SetMode(subject string, mode sr.Mode) {
	client.SetMode(sr.WithParams(ctx, sr.Force), mode, subject)
}

// RegisterSchema registers a schema.
func (r *Registry) RegisterSchema(subject string, schema sr.Schema) (id, version int, err error) {
	s, err := client.CreateSchema(ctx, subject, schema)
	return s.ID, s.Version, err
}

// GetSchema returns a version that is not deleted.
func (r *Registry) GetSchema(subject string, version int) (sr.SubjectSchema, bool) {
	s, err := client.SchemaByVersion(ctx, subject, version)
	return s, err == nil
}

// SameJSON compares two bodies, without GUIDs and the wording of errors. Of a registration the mock returns only the id.
func SameJSON(got, want string) bool {
	got, want = essence(got), essence(want)
	id := onlyID.FindStringSubmatch(want)
	return got == want || id != nil && strings.HasPrefix(got, "{"+id[1]+",")
}

func essence(body string) string {
	var value any
	if json.Unmarshal(guid.ReplaceAll([]byte(body), nil), &value) != nil {
		return strings.TrimSpace(body)
	}
	if object, ok := value.(map[string]any); ok {
		delete(object, "message")
	}
	return string(must(json.Marshal(value)))
}
