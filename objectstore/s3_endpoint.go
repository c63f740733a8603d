package objectstore

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/minio/minio-go/v7/pkg/signer"

	"github.com/cpnode/cpnode/internal/base/textfile"
)

// awsGlobalHost belongs to no region. It does not serve the buckets of newer regions, so it only discovers a bucket's region.
const awsGlobalHost = "s3.amazonaws.com"

// explicitEndpoint is the endpoint of the configuration or of the variables of AWS's tools. It is empty if the region decides.
func (c *S3Config) explicitEndpoint() string {
	endpoint := cmp.Or(c.Endpoint, textfile.Getenv("AWS_ENDPOINT_URL_S3"), textfile.Getenv("AWS_ENDPOINT_URL"))
	if strings.TrimSuffix(endpoint, "/") == "https://"+awsGlobalHost {
		return ""
	}
	return endpoint
}

// endpoint defaults to AWS's standard name for the region.
func (c *S3Config) endpoint() string {
	return cmp.Or(c.explicitEndpoint(), "https://"+awsHost("s3", c.Region))
}

// IsAWS reports whether the endpoint belongs to AWS, and not to another service with the API of S3.
func (c *S3Config) IsAWS() bool {
	endpoint, err := url.Parse(c.endpoint())
	if err != nil {
		return false
	}
	return strings.HasSuffix(strings.TrimSuffix(endpoint.Hostname(), ".cn"), ".amazonaws.com")
}

func awsHost(service, region string) string {
	switch {
	case region == "":
		return awsGlobalHost
	case strings.HasPrefix(region, "cn-"):
		return service + "." + region + ".amazonaws.com.cn"
	}
	return service + "." + region + ".amazonaws.com"
}

// connectOnAnyStack prefers AWS's standard name, because VPC interface endpoints serve no other by default. That name has only IPv4
// addresses, so a host that cannot reach it tries the dual-stack name.
func connectOnAnyStack(ctx context.Context, c *Config, connect func(context.Context, *Config) (*S3, error)) (*S3, error) {
	s, err := connect(ctx, c)
	hasNoResponse := CauseOf(err) == CauseUnreachable || CauseOf(err) == CauseTimeout
	hasStandardName := c.S3.explicitEndpoint() == "" && c.S3.Region != ""
	if !hasNoResponse || !hasStandardName || ctx.Err() != nil {
		return s, err
	}
	dualStack := *c
	dualStack.S3.Endpoint = "https://" + awsHost("s3.dualstack", c.S3.Region)
	s, dualStackErr := connect(ctx, &dualStack)
	if cause := CauseOf(dualStackErr); cause == CauseUnreachable || cause == CauseTimeout {
		return nil, err
	}
	if dualStackErr == nil {
		c.warn("object store: using AWS's dual-stack endpoint, because the standard one is unreachable", "endpoint", dualStack.S3.Endpoint)
	}
	return s, dualStackErr
}

func (c *S3Config) newClient(keys *credentials.Credentials, transport http.RoundTripper) (*minio.Client, error) {
	endpoint, err := url.Parse(c.endpoint())
	if err != nil {
		return nil, err
	}
	// For a directory bucket, the library must choose the host of the bucket's zone.
	if s3utils.IsAmazonEndpoint(*endpoint) && !strings.HasPrefix(endpoint.Host, "s3express") {
		isExplicit := c.explicitEndpoint() != "" && endpoint.Hostname() != awsGlobalHost
		transport = awsHostFix{next: transport, keys: keys, bucket: c.Bucket, endpoint: endpoint, isExplicit: isExplicit}
	}
	client, err := minio.New(endpoint.Host, &minio.Options{
		Creds: keys, Secure: endpoint.Scheme == "https", Region: c.Region, MaxRetries: s3Attempts, Transport: transport,
		BucketLookup: bucketLookups[c.Addressing],
	})
	if err != nil {
		return nil, err
	}
	client.SetS3EnableDualstack(strings.Contains(endpoint.Host, "dualstack."))
	return client, nil
}

// awsHostFix is a transport that sends requests to the configured endpoint of AWS. minio-go replaces that host with one from its own
// table, and uses us-east-1 for a region that the table does not have. No option turns that off, so such a request is signed again.
type awsHostFix struct {
	next     http.RoundTripper
	keys     *credentials.Credentials
	bucket   string
	endpoint *url.URL
	// isExplicit is false if the region decides. The library's table then applies, since some regions have domains of their own.
	isExplicit bool
}

func (f awsHostFix) RoundTrip(request *http.Request) (*http.Response, error) {
	region := signingRegion(request)
	host := f.hostFor(request, region)
	if host == request.URL.Host || request.URL.Query().Has("location") { // the library discovers the region at the endpoint itself
		return f.next.RoundTrip(request)
	}
	request = request.Clone(request.Context())
	request.URL.Host = host
	request.Host = host
	if region == "" { // an anonymous request
		return f.next.RoundTrip(request)
	}
	keys, err := f.keys.GetWithContext(&credentials.CredContext{Context: request.Context()})
	if err != nil {
		if request.Body != nil {
			request.Body.Close()
		}
		return nil, err
	}
	return f.next.RoundTrip(signer.SignV4(*request, keys.AccessKeyID, keys.SecretAccessKey, keys.SessionToken, region))
}

func (f awsHostFix) hostFor(request *http.Request, region string) string {
	host := f.endpoint.Host
	// No region's endpoint serves the buckets of another. Releases up to 0.7.0 let the region win, so such configurations exist.
	endpointRegion := s3utils.GetRegionFromURL(*f.endpoint)
	isOfOtherRegion := endpointRegion != "" && region != "" && endpointRegion != region
	isExplicit := f.isExplicit && !isOfOtherRegion
	switch {
	case !isExplicit && (region == "" || !strings.HasSuffix(request.URL.Host, awsHost("s3", "us-east-1"))):
		return request.URL.Host
	case !isExplicit:
		host = awsHost("s3", region)
	case f.endpoint.Scheme == "https":
		host = strings.TrimSuffix(host, ":443")
	default:
		host = strings.TrimSuffix(host, ":80")
	}
	if rest, hasBucket := strings.CutPrefix(request.URL.Host, f.bucket+"."); hasBucket && s3utils.IsAmazonEndpoint(url.URL{Host: rest}) {
		return f.bucket + "." + host
	}
	return host
}

// signingRegion reads the region from "Credential=KEY/DATE/REGION/s3/aws4_request". It is empty for a request without a signature.
func signingRegion(request *http.Request) string {
	scope, _, isSigned := strings.Cut(request.Header.Get("Authorization"), "/s3/aws4_request")
	if !isSigned {
		return ""
	}
	return scope[strings.LastIndex(scope, "/")+1:]
}
