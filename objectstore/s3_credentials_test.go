package objectstore_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/objectstore"
)

// awsMachine has none of AWS's settings, an instance metadata service without a role, and a bucket.
type awsMachine struct {
	t             *testing.T
	dir           string
	bucket        objectstore.S3Config
	authorization atomic.Value // of the last request
}

func newAWSMachine(t *testing.T) *awsMachine {
	m := &awsMachine{t: t, dir: t.TempDir()}
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	metadata := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(metadata.Close)
	t.Setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", metadata.URL)
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", filepath.Join(m.dir, "credentials"))
	t.Setenv("AWS_CONFIG_FILE", filepath.Join(m.dir, "config"))
	m.bucket = intercepted(t, func(w http.ResponseWriter, r *http.Request) bool {
		m.authorization.Store(r.Header.Get("Authorization"))
		if !strings.Contains(r.Header.Get("Authorization"), "/elsewhere-1/") {
			return false
		}
		w.WriteHeader(http.StatusMovedPermanently)
		return true
	})
	m.bucket.AccessKey, m.bucket.SecretKey, m.bucket.Region = "", "", ""
	return m
}

func (m *awsMachine) write(name, content string) {
	require.NoError(m.t, os.WriteFile(filepath.Join(m.dir, name), []byte(content), 0o600))
}

// signature returns the Authorization header of a newly opened store.
func (m *awsMachine) signature() (string, error) {
	s, err := objectstore.Open(m.t.Context(), objectstore.Config{URL: "s3://records", S3: m.bucket})
	if err != nil {
		return "", err
	}
	defer s.Close()
	for range 3 {
		put(m.t, s, "a", "x")
	}
	return m.authorization.Load().(string), nil
}

func (m *awsMachine) requireSigned(part string) {
	m.t.Helper()
	signature, err := m.signature()
	require.NoError(m.t, err)
	require.Contains(m.t, signature, part)
}

func TestS3WithoutCredentials(t *testing.T) {
	m := newAWSMachine(t)
	_, err := m.signature()
	require.Equal(t, objectstore.CauseNoCredentials, objectstore.CauseOf(err), err)
	require.Nil(t, m.authorization.Load())

	var log bytes.Buffer
	logger := slog.New(slog.NewTextHandler(&log, nil))
	s, err := objectstore.Open(t.Context(), objectstore.Config{Type: objectstore.TypeS3, S3: m.bucket, Logger: logger})
	require.NoError(t, err)
	put(t, s, "a", "x")
	require.NoError(t, s.Close())
	require.Empty(t, m.authorization.Load())
	require.Equal(t, 1, strings.Count(log.String(), "requests are anonymous"))
}

func TestS3KeysAsPeopleSaveThem(t *testing.T) {
	m := newAWSMachine(t)
	const file = "[default]\naws_access_key_id = first\naws_secret_access_key = s\n[other]\naws_access_key_id=second\naws_secret_access_key=s\n"
	for _, saved := range []string{file, strings.ReplaceAll(file, "\n", "\r\n"), "\ufeff" + file} {
		m.write("credentials", saved)
		t.Setenv("AWS_PROFILE", "")
		m.requireSigned("Credential=first/")
		t.Setenv("AWS_PROFILE", "other\r")
		m.requireSigned("Credential=second/")
	}
	t.Setenv("AWS_PROFILE", "missing")
	_, err := m.signature()
	require.ErrorContains(t, err, "missing")
	t.Setenv("AWS_ACCESS_KEY_ID", "name\r")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret\r")
	m.requireSigned("Credential=name/")
}

func TestS3CredentialProcessRunsOnce(t *testing.T) {
	m := newAWSMachine(t)
	m.write("issue", fmt.Sprintf(`echo >>%s/runs; echo '{"Version": 1, "AccessKeyId": "issued", "SecretAccessKey": "s"}'`, m.dir))
	m.write("config", fmt.Sprintf("[default]\ncredential_process = sh %s/issue\n", m.dir))
	m.requireSigned("Credential=issued/")
	runs, err := os.ReadFile(filepath.Join(m.dir, "runs"))
	require.NoError(t, err)
	require.Len(t, runs, 1)
}

func TestS3ProfileAssumesItsRole(t *testing.T) {
	m := newAWSMachine(t)
	sts := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasSuffix(r.FormValue("RoleArn"), "/records") {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		fmt.Fprint(w, `<AssumeRoleResponse><AssumeRoleResult><Credentials><AccessKeyId>assumed</AccessKeyId>
			<SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken><Expiration>2100-01-01T00:00:00Z</Expiration>
			</Credentials></AssumeRoleResult></AssumeRoleResponse>`)
	}))
	defer sts.Close()
	t.Setenv("AWS_ENDPOINT_URL_STS", sts.URL)
	m.write("credentials", "[base]\naws_access_key_id = base\naws_secret_access_key = s\n")
	m.write("config", "[default]\nrole_arn = arn:aws:iam::1:role/records\nsource_profile = base\n")
	m.requireSigned("Credential=assumed/")

	m.write("config", "[default]\nrole_arn = arn:aws:iam::1:role/denied\nsource_profile = base\n")
	_, err := m.signature()
	require.ErrorContains(t, err, "AssumeRole", "no other identity takes its place")
}

func TestS3RegionOfTheEnvironment(t *testing.T) {
	m := newAWSMachine(t)
	m.write("config", "[default]\nregion = eu-west-3\naws_access_key_id = a\naws_secret_access_key = s\n")
	m.requireSigned("/eu-west-3/")
	t.Setenv("AWS_REGION", "eu-north-1")
	m.requireSigned("/eu-north-1/")
	t.Setenv("AWS_REGION", "elsewhere-1")
	m.requireSigned("/us-east-1/")
	m.bucket.Region = "eu-south-2"
	m.requireSigned("/eu-south-2/")
}

func TestS3Hazards(t *testing.T) {
	t.Parallel()
	var headers atomic.Pointer[map[string]string]
	headers.Store(&map[string]string{"X-Amz-Expiration": "NotImplemented", "X-Amz-Version-Id": "null"})
	bucket := intercepted(t, func(w http.ResponseWriter, _ *http.Request) bool {
		for name, value := range *headers.Load() {
			w.Header().Set(name, value)
		}
		return false
	})
	var log bytes.Buffer
	config := objectstore.Config{URL: "s3://records/prod", S3: bucket, Logger: slog.New(slog.NewTextHandler(&log, nil))}
	s := objectstore.NewLazy(func(ctx context.Context) (objectstore.Store, error) { return objectstore.Open(ctx, config) })
	defer s.Close()
	require.Zero(t, objectstore.HazardsOf(s))
	put(t, s, "a", "x")
	require.Zero(t, objectstore.HazardsOf(s))

	headers.Store(&map[string]string{"X-Amz-Expiration": `expiry-date="Fri, 01 Jan 2100 00:00:00 GMT", rule-id="tidy-up"`, "X-Amz-Version-Id": "3"})
	put(t, s, "b", "x")
	put(t, s, "c", "x")
	headers.Store(&map[string]string{})
	put(t, s, "another/prefix", "x")
	require.Contains(t, objectstore.HazardsOf(s).Expiration, `rule-id="tidy-up"`)
	require.Contains(t, objectstore.HazardsOf(s).Versioning, "NoncurrentVersionExpiration")
	require.Equal(t, 1, strings.Count(log.String(), "keeps versions"))
}

// rotatingKey counts how often it is asked.
type rotatingKey struct{ asked atomic.Int32 }

func (k *rotatingKey) Current() string { return fmt.Sprint("secret-", k.asked.Add(1)) }

func TestS3AsksForTheRenewedSecretKey(t *testing.T) {
	t.Parallel()
	key := &rotatingKey{}
	bucket := intercepted(t, func(http.ResponseWriter, *http.Request) bool { return false })
	s, err := objectstore.Open(t.Context(), objectstore.Config{URL: "s3://records", S3: bucket, RenewedSecretKey: key})
	require.NoError(t, err)
	defer s.Close()
	before := key.asked.Load()
	put(t, s, "a", "x")
	require.Greater(t, key.asked.Load(), before)
}

func TestS3RereadsCredentialsOnceTheyAreRejected(t *testing.T) {
	m := newAWSMachine(t)
	var oldKeyGets atomic.Value
	oldKeyGets.Store("")
	bucket := intercepted(t, func(w http.ResponseWriter, r *http.Request) bool {
		code := oldKeyGets.Load().(string)
		if code == "" || !strings.Contains(r.Header.Get("Authorization"), "=OLD/") {
			return false
		}
		w.WriteHeader(http.StatusForbidden)
		fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
		return true
	})
	bucket.AccessKey, bucket.SecretKey = "", ""
	const pair = "[default]\naws_access_key_id = %s\naws_secret_access_key = secret\n"
	m.write("credentials", fmt.Sprintf(pair, "OLD"))
	s, err := objectstore.Open(t.Context(), objectstore.Config{URL: "s3://records", S3: bucket})
	require.NoError(t, err)
	defer s.Close()
	m.write("credentials", fmt.Sprintf(pair, "NEW"))
	oldKeyGets.Store("InvalidAccessKeyId")
	tryPut := func() error { return s.Put(t.Context(), "a", strings.NewReader("x"), 1) }
	require.Equal(t, objectstore.CauseBadCredentials, objectstore.CauseOf(tryPut()))
	require.Eventually(t, func() bool { return tryPut() == nil }, 15*time.Second, 50*time.Millisecond, "without a rejection it takes 30 s")
}
