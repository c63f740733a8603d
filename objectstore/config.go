package objectstore

import (
	"log/slog"
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/internal/base/configerr"
)

// The values of Config.Type.
const (
	TypeDirectory = "directory"
	TypeS3        = "s3"
	TypeMemory    = "memory"
	TypeGCS       = "gcs"   // needs package objectstore/gcs to be linked
	TypeAzure     = "azure" // needs package objectstore/azure to be linked
)

// Config selects and configures an object store.
type Config struct {
	// URL names the store: s3://bucket/prefix, gs://bucket/prefix, azblob://container/prefix or file:///directory.
	// Fields that it implies may be empty, and must not contradict it.
	URL       string
	Type      string // one of the Type constants
	Directory string // root path, for TypeDirectory
	// S3 locates the bucket, also for TypeGCS and TypeAzure. On Azure the keys are the account's name and key.
	S3 S3Config
	// RenewedSecretKey, unless nil, is asked for each request, and replaces the S3.SecretKey that is set. On S3 a new one
	// does so only once the service has accepted it.
	RenewedSecretKey interface{ Current() string }
	// RenewedAccessKey, unless nil, is asked on S3 for the access key that goes with a new secret key.
	RenewedAccessKey interface{ Current() string }
	// Prefix is prepended verbatim to every object key, so a path prefix must end in a slash.
	Prefix string
	// UntrimmedPrefix, if set, is Prefix with the white space that the environment had around it. Earlier releases
	// wrote under it, so Open uses it instead of Prefix if it holds objects.
	UntrimmedPrefix string
	// Logger receives warnings about the store's configuration when it is opened. It may be nil.
	Logger *slog.Logger
}

// Validate returns an error that names the first invalid field.
func (c *Config) Validate() error {
	r, err := c.Resolve()
	if err != nil {
		return err
	}
	switch r.Type {
	case TypeS3, TypeGCS, TypeAzure:
		return r.validateBucket()
	case TypeDirectory, TypeMemory:
	default:
		return configerr.Errorf("Type", "%q must be %q, %q, %q, %q or %q", r.Type, TypeDirectory, TypeS3, TypeGCS, TypeAzure, TypeMemory)
	}
	switch {
	case r.Type == TypeDirectory && r.Directory == "":
		return configerr.Errorf("Directory", "is required")
	case r.S3.KMSKey != "":
		return configerr.Errorf("S3.KMSKey", "a store of type %s does not encrypt: remove it", r.Type)
	}
	return r.validateKeyPair()
}

func (c *Config) validateBucket() error {
	switch b := c.S3; {
	case b.Bucket == "":
		return configerr.Errorf("S3.Bucket", "is required")
	case strings.Contains(b.Bucket, "://"):
		return configerr.Errorf("S3.Bucket", "%q is a URL, not a name: set %s to it instead", b.Bucket, configerr.Name("URL"))
	case strings.ContainsAny(b.Bucket, "/ \t\r\n\"'"):
		return configerr.Errorf("S3.Bucket", "%q must be the bucket's name alone; a path belongs in %s", b.Bucket, configerr.Name("Prefix"))
	case b.Endpoint != "" && !isURL(b.Endpoint):
		return configerr.Errorf("S3.Endpoint", "%q must be a URL of http or https", b.Endpoint)
	case !slices.Contains([]string{"", ChecksumAuto, ChecksumMD5, ChecksumNone}, b.Checksum):
		return configerr.Errorf("S3.Checksum", "%q must be %q, %q or %q", b.Checksum, ChecksumAuto, ChecksumMD5, ChecksumNone)
	case !slices.Contains([]string{"", AddressingAuto, AddressingPath, AddressingVirtual}, b.Addressing):
		return configerr.Errorf("S3.Addressing", "%q must be %q, %q or %q", b.Addressing, AddressingAuto, AddressingPath, AddressingVirtual)
	case b.Addressing == AddressingVirtual && c.Type != TypeS3:
		return configerr.Errorf("S3.Addressing", "applies only to S3: remove it")
	case b.Addressing == AddressingVirtual && hasIPHost(b.Endpoint):
		return configerr.Errorf("S3.Addressing", "%s needs a host name in %s, not an IP address",
			b.Addressing, configerr.Name("S3.Endpoint"))
	case c.Type == TypeGCS && b.AccessKey+b.SecretKey != "":
		return configerr.Errorf("S3.AccessKey, S3.SecretKey", "gs:// uses Application Default Credentials: remove both, or use HMAC keys with s3:// and the endpoint https://storage.googleapis.com")
	case c.Type == TypeAzure && b.KMSKey != "":
		return configerr.Errorf("S3.KMSKey", "on Azure, set the key on the storage account instead")
	case c.Type == TypeAzure && b.SecretKey == "": // the account's name alone selects Microsoft Entra ID
		return nil
	}
	return c.validateKeyPair()
}

func (c *Config) validateKeyPair() error {
	if (c.S3.AccessKey == "") != (c.S3.SecretKey == "") {
		return configerr.Errorf("S3.AccessKey, S3.SecretKey", "set both or neither")
	}
	return nil
}

func isURL(text string) bool {
	u, err := url.Parse(text)
	return err == nil && u.Host != "" && (u.Scheme == "http" || u.Scheme == "https")
}

func hasIPHost(endpoint string) bool {
	u, err := url.Parse(endpoint)
	return err == nil && net.ParseIP(u.Hostname()) != nil
}
