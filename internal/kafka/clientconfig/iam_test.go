package clientconfig

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	signer "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/base/properties"
)

const (
	mskRegion = "eu-west-1"
	iamModule = "sasl.mechanism=AWS_MSK_IAM\nsasl.jaas.config=software.amazon.msk.auth.iam.IAMLoginModule required"
	roleARN   = `awsRoleArn="arn:aws:iam::123456789012:role/migration"`
)

// dummyKeys are the credentials that the mock of MSK knows.
var dummyKeys = map[string]aws.Credentials{
	"ENVIRONMENT": {AccessKeyID: "ENVIRONMENT", SecretAccessKey: "dummy-1"},
	"PROFILE":     {AccessKeyID: "PROFILE", SecretAccessKey: "dummy-2"},
	"ROLE":        {AccessKeyID: "ROLE", SecretAccessKey: "dummy-3", SessionToken: "dummy+token/="},
}

// isolateAWS leaves the SDK no source of credentials but the profiles in the file that it returns, and no address beyond loopback.
func isolateAWS(t *testing.T) (profiles string) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	profiles = filepath.Join(t.TempDir(), "credentials")
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", profiles)
	t.Setenv("AWS_CONFIG_FILE", profiles+".none")
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	t.Setenv("AWS_REGION", mskRegion)
	unexpected := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(unexpected.Close)
	t.Setenv("AWS_ENDPOINT_URL", unexpected.URL)
	return profiles
}

func setKeys(t *testing.T, id, secret string) {
	t.Setenv("AWS_ACCESS_KEY_ID", id)
	t.Setenv("AWS_SECRET_ACCESS_KEY", secret)
}

// verifyIAM signs the request again with the SDK's signer, which shares no code with the client's. It returns the access key.
func verifyIAM(t *testing.T, payload []byte, host, region string) (string, error) {
	var sent map[string]string
	if err := json.Unmarshal(payload, &sent); err != nil {
		return "", err
	}
	key, _, _ := strings.Cut(sent["x-amz-credential"], "/")
	at, _ := time.Parse("20060102T150405Z", sent["x-amz-date"])
	query := url.Values{"Action": {"kafka-cluster:Connect"}, "X-Amz-Expires": {sent["x-amz-expires"]}}
	request := &http.Request{Method: http.MethodGet, Header: http.Header{}}
	request.URL = &url.URL{Scheme: "https", Host: host, Path: "/", RawQuery: query.Encode()}
	emptyHash := fmt.Sprintf("%x", sha256.Sum256(nil))
	signed, _, err := signer.NewSigner().PresignHTTP(t.Context(), dummyKeys[key], request, emptyHash, "kafka-cluster", region, at)
	if err != nil || !strings.HasSuffix(signed, "X-Amz-Signature="+sent["x-amz-signature"]) || sent["version"] != "2020_10_22" {
		return "", errors.Join(err, errors.New("access denied"))
	}
	return key, nil
}

// mockMSK is a broker that serves Metadata only after an IAM login.
type mockMSK struct {
	t        *testing.T
	addr     string
	loggedIn atomic.Value // the access key of the last login
}

func startMSK(t *testing.T) *mockMSK {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { listener.Close() })
	m := &mockMSK{t: t, addr: listener.Addr().String()}
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go m.serve(conn)
		}
	}()
	return m
}

// serve offers only versions without tagged fields, whose headers are simple.
func (m *mockMSK) serve(conn net.Conn) {
	defer conn.Close()
	isLoggedIn := false
	for {
		var size uint32
		if binary.Read(conn, binary.BigEndian, &size) != nil {
			return
		}
		frame := make([]byte, size)
		if _, err := io.ReadFull(conn, frame); err != nil {
			return
		}
		request := kmsg.RequestForKey(int16(binary.BigEndian.Uint16(frame)))
		request.SetVersion(int16(binary.BigEndian.Uint16(frame[2:])))
		request.ReadFrom(frame[10+binary.BigEndian.Uint16(frame[8:]):])
		response := request.ResponseKind()
		switch r := response.(type) {
		case *kmsg.ApiVersionsResponse:
			for _, key := range []kmsg.Key{kmsg.Metadata, kmsg.SASLHandshake, kmsg.SASLAuthenticate} {
				r.ApiKeys = append(r.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key.Int16(), MaxVersion: 1})
			}
		case *kmsg.SASLHandshakeResponse:
			if request.(*kmsg.SASLHandshakeRequest).Mechanism != "AWS_MSK_IAM" {
				r.ErrorCode = kerr.UnsupportedSaslMechanism.Code
			}
		case *kmsg.SASLAuthenticateResponse:
			key, err := verifyIAM(m.t, request.(*kmsg.SASLAuthenticateRequest).SASLAuthBytes, "127.0.0.1", mskRegion)
			isLoggedIn = err == nil
			m.loggedIn.Store(key)
			r.SASLAuthBytes = []byte(`{"version":"2020_10_22","request-id":"1"}`)
			if !isLoggedIn {
				r.ErrorCode = kerr.SaslAuthenticationFailed.Code
			}
		default:
			if !isLoggedIn {
				return
			}
		}
		body := response.AppendTo(frame[4:8:8])
		conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...))
	}
}

func iamConfig(t *testing.T, login string) (Config, error) {
	path := filepath.Join(t.TempDir(), "client.properties")
	require.NoError(t, os.WriteFile(path, []byte("security.protocol=SASL_PLAINTEXT\n"+login+"\n"), 0o600))
	file, err := properties.ReadFile(path)
	require.NoError(t, err)
	return FromProperties(file)
}

// logIn returns the access key that the mock has accepted.
func (m *mockMSK) logIn(c Config) (any, error) {
	c.Brokers = []string{m.addr}
	client, err := kgo.NewClient(c.Options()...)
	require.NoError(m.t, err)
	defer client.Close()
	err = client.Ping(m.t.Context())
	return m.loggedIn.Load(), err
}

func (m *mockMSK) requireLogin(login, wantKey string) Config {
	m.t.Helper()
	c, err := iamConfig(m.t, login)
	require.NoError(m.t, err)
	key, err := m.logIn(c)
	require.NoError(m.t, err)
	require.Equal(m.t, wantKey, key)
	return c
}

func TestIAMLogin(t *testing.T) {
	profiles := isolateAWS(t)
	setKeys(t, "ENVIRONMENT", "dummy-1")
	require.NoError(t, os.WriteFile(profiles, []byte("[msk]\naws_access_key_id=PROFILE\naws_secret_access_key=dummy-2\n"), 0o600))
	m := startMSK(t)
	m.requireLogin(iamModule+";\nsasl.client.callback.handler.class=software.amazon.msk.auth.iam.IAMClientCallbackHandler", "ENVIRONMENT")
	m.requireLogin(iamModule+` awsProfileName="msk" awsDebugCreds=true;`, "PROFILE")
	m.requireLogin(`sasl.mechanism=OAUTHBEARER
sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;
sasl.login.callback.handler.class=software.amazon.msk.auth.iam.IAMOAuthBearerLoginCallbackHandler`, "ENVIRONMENT")

	setKeys(t, "ENVIRONMENT", "wrong")
	c, err := iamConfig(t, iamModule+";")
	require.NoError(t, err)
	_, err = m.logIn(c)
	require.ErrorIs(t, err, kerr.SaslAuthenticationFailed)
}

func TestIAMRoleIsAssumedOnceAndOutlastsAFailedRenewal(t *testing.T) {
	isolateAWS(t)
	setKeys(t, "ENVIRONMENT", "dummy-1")
	calls := make(chan string, 10)
	var denies atomic.Bool
	sts := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, credential, _ := strings.Cut(r.Header.Get("Authorization"), "Credential=")
		scope := strings.Split(credential, "/")
		calls <- strings.Join([]string{scope[0], scope[2], r.FormValue("RoleSessionName"), r.FormValue("ExternalId")}, " ")
		if denies.Load() {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		fmt.Fprintf(w, `<AssumeRoleResponse><AssumeRoleResult><Credentials><AccessKeyId>ROLE</AccessKeyId>
			<SecretAccessKey>dummy-3</SecretAccessKey><SessionToken>dummy+token/=</SessionToken><Expiration>%s</Expiration>
			</Credentials></AssumeRoleResult></AssumeRoleResponse>`, time.Now().Add(time.Hour).UTC().Format(time.RFC3339))
	}))
	defer sts.Close()
	t.Setenv("AWS_ENDPOINT_URL", sts.URL)
	m := startMSK(t)
	m.requireLogin(iamModule+" "+roleARN+` awsRoleSessionName="move" awsRoleExternalId="x" awsStsRegion="us-west-2" `+
		`awsRoleAccessKeyId="PROFILE" awsRoleSecretAccessKey="dummy-2";`, "ROLE")
	require.Equal(t, "PROFILE us-west-2 move x", <-calls)

	c := m.requireLogin(iamModule+" "+roleARN+";", "ROLE")
	require.Equal(t, "ENVIRONMENT eu-west-1 aws-msk-iam-auth ", <-calls)
	_, err := m.logIn(c)
	require.NoError(t, err)
	require.Empty(t, calls)

	denies.Store(true)
	c.iam.searchAt = time.Time{}
	_, err = m.logIn(c)
	require.NoError(t, err)
	require.Len(t, calls, 1)
	c.iam.current.Expires = time.Now()
	_, err = m.logIn(c)
	require.ErrorContains(t, err, "no AWS credentials")
}

func TestIAMRegionComesFromTheBrokersName(t *testing.T) {
	const host = "b-1.shop.c2.kafka.ap-south-1.amazonaws.com" // which is only signed
	isolateAWS(t)
	setKeys(t, "ENVIRONMENT", "dummy-1")
	t.Setenv("AWS_REGION", "")
	c, err := iamConfig(t, iamModule+";")
	require.NoError(t, err)
	_, payload, err := c.mechanism().Authenticate(t.Context(), host+":9098")
	require.NoError(t, err)
	_, err = verifyIAM(t, payload, host, "ap-south-1")
	require.NoError(t, err)
	_, _, err = c.mechanism().Authenticate(t.Context(), "127.0.0.1:9098")
	require.ErrorContains(t, err, "AWS_REGION")
}

func TestIAMErrorsNameTheCureAndNoSecret(t *testing.T) {
	profiles := isolateAWS(t)
	require.NoError(t, os.WriteFile(profiles, []byte("[process]\ncredential_process=echo dummy-secret\n"), 0o600))
	for options, want := range map[string]string{
		"":                                    "AWS_ACCESS_KEY_ID",
		"awsProfileName=missing":              "missing",
		"awsProfileName=process":              "credential_process",
		"awsRoleSecretAccessKey=dummy-secret": "both awsRoleAccessKeyId and",
		"awsRoleAccessKeyId=A awsRoleSecretAccessKey=dummy-secret": "needs awsRoleArn",
	} {
		c, err := iamConfig(t, iamModule+" "+options+";")
		if err == nil {
			_, _, err = c.mechanism().Authenticate(t.Context(), "127.0.0.1:9098")
		}
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "dummy-secret")
	}
}
