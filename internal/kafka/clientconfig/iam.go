package clientconfig

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/credentials/processcreds"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/twmb/franz-go/pkg/sasl"
	msk "github.com/twmb/franz-go/pkg/sasl/aws"

	"github.com/cpnode/cpnode/internal/base/properties"
)

const (
	// iamSessionName is the default of AWS's library for Java, so policies that name it keep working. A session's name must stay the
	// same, because it is part of the principal, and a connection cannot authenticate again as another one.
	iamSessionName = "aws-msk-iam-auth"
	// iamSearchTimeout bounds one search for credentials: outside AWS, the metadata address may drop packets.
	iamSearchTimeout = 10 * time.Second
	// iamRereadAfter is how long credentials without an expiry are used, since somebody may replace their file.
	iamRereadAfter = 30 * time.Second
	// iamRetryAfter keeps the connections of a client from repeating a failed search each.
	iamRetryAfter = time.Second
)

// usesIAMOverOAuth recognizes the other form of an IAM login, which sends the signature as a token. The same listener of MSK accepts
// both mechanisms.
func usesIAMOverOAuth(f properties.File, mechanism string) bool {
	handler := f.Get("sasl.login.callback.handler.class", "sasl.client.callback.handler.class")
	return mechanism == OAuthBearer && strings.HasSuffix(handler, ".IAMOAuthBearerLoginCallbackHandler")
}

// setIAM takes the options of AWS's login module. It looks for no credentials, since a file is also read only to be checked.
func (c *Config) setIAM(f properties.File, jaas jaasOptions) error {
	secret := jaas["awsRoleSecretAccessKey"]
	switch hasKey := jaas["awsRoleAccessKeyId"] != ""; {
	case hasKey != (secret != ""):
		return errors.New("sasl.jaas.config: must have both awsRoleAccessKeyId and awsRoleSecretAccessKey, or neither")
	case hasKey && jaas["awsRoleArn"] == "":
		return errors.New("sasl.jaas.config: awsRoleAccessKeyId needs awsRoleArn; put other keys into a profile or the environment")
	case f.Get("config.providers") != "" && strings.HasPrefix(secret, "${"):
		return errors.New("config.providers: are not supported; write awsRoleSecretAccessKey into the file")
	}
	c.Mechanism = MSKIAM
	c.iam = &iamLogin{options: jaas}
	return nil
}

// iamLogin is the mechanism AWS_MSK_IAM with the credentials that the AWS SDK finds. All connections of a client share one.
type iamLogin struct {
	options jaasOptions

	mu       sync.Mutex
	current  aws.Credentials
	failure  error // of the last search
	searchAt time.Time
}

// Name implements sasl.Mechanism.
func (*iamLogin) Name() string { return MSKIAM }

// Authenticate implements sasl.Mechanism.
func (l *iamLogin) Authenticate(ctx context.Context, host string) (sasl.Session, []byte, error) {
	found, err := l.credentials(ctx)
	if err != nil {
		return nil, nil, err
	}
	auth := msk.Auth{AccessKey: found.AccessKeyID, SecretKey: found.SecretAccessKey, SessionToken: found.SessionToken}
	session, request, err := auth.AsManagedStreamingIAMMechanism().Authenticate(ctx, host)
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w; set the environment variable AWS_REGION", MSKIAM, err)
	}
	return session, request, nil
}

// credentials renews them after half of their remaining lifetime. While that fails, it returns the old ones until they expire.
func (l *iamLogin) credentials(ctx context.Context) (aws.Credentials, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !time.Now().Before(l.searchAt) {
		l.renew(ctx)
	}
	if l.current.HasKeys() && !l.current.Expired() {
		return l.current, nil
	}
	return aws.Credentials{}, explainSearch(cmp.Or(l.failure, errors.New("they have expired")))
}

// renew outlasts the request that needs it. A slow search would otherwise be cancelled each time, and never end.
func (l *iamLogin) renew(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), iamSearchTimeout)
	defer cancel()
	found, err := l.search(ctx)
	l.failure = err
	pause := iamRetryAfter
	if err == nil {
		l.current = found
		pause = iamRereadAfter
	}
	if err == nil && found.CanExpire {
		pause = max(time.Until(found.Expires)/2, iamRetryAfter)
	}
	l.searchAt = time.Now().Add(pause)
}

// search runs the SDK's chain from the start. As in Java, a profile takes precedence over a role. Unlike there, neither falls back to
// the default chain, since that would log in as somebody else.
func (l *iamLogin) search(ctx context.Context) (aws.Credentials, error) {
	o := l.options
	sessionName := cmp.Or(o["awsRoleSessionName"], iamSessionName)
	loaded, err := config.LoadDefaultConfig(ctx,
		config.WithSharedConfigProfile(o["awsProfileName"]),
		config.WithRegion(o["awsStsRegion"]),
		config.WithDefaultRegion("us-east-1"),
		config.WithAssumeRoleCredentialOptions(func(role *stscreds.AssumeRoleOptions) {
			role.RoleSessionName = cmp.Or(role.RoleSessionName, sessionName)
		}),
		config.WithWebIdentityRoleCredentialOptions(func(role *stscreds.WebIdentityRoleOptions) {
			role.RoleSessionName = cmp.Or(role.RoleSessionName, sessionName)
		}))
	if err != nil {
		return aws.Credentials{}, err
	}
	if o["awsRoleArn"] == "" || o["awsProfileName"] != "" {
		return loaded.Credentials.Retrieve(ctx)
	}
	if key := o["awsRoleAccessKeyId"]; key != "" {
		loaded.Credentials = credentials.NewStaticCredentialsProvider(key, o["awsRoleSecretAccessKey"], o["awsRoleSessionToken"])
	}
	return stscreds.NewAssumeRoleProvider(sts.NewFromConfig(loaded), o["awsRoleArn"], func(role *stscreds.AssumeRoleOptions) {
		role.RoleSessionName = sessionName
		if id := o["awsRoleExternalId"]; id != "" {
			role.ExternalID = &id
		}
	}).Retrieve(ctx)
}

// explainSearch does not wrap the error, because a Kafka client would take a network error for the broker's.
func explainSearch(err error) error {
	reason := strings.Join(strings.Fields(err.Error()), " ")
	if errors.As(err, new(*processcreds.ProviderError)) { // that may quote the output, which has the secret
		reason = "the profile's credential_process failed, or printed no valid credentials"
	}
	return errors.New(MSKIAM + ": no AWS credentials: " + reason + "; check awsProfileName and awsRoleArn in sasl.jaas.config, " +
		"AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or the machine's IAM role")
}
