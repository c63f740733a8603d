package localcluster

import (
	"os"
	"path/filepath"

	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/objectstore/s3sim"
)

// BucketFlags have cpnode use a simulated S3 endpoint. Its secret is written to a file in dir.
func BucketFlags(bucket *s3sim.Server, dir string) ([]string, error) {
	config, secret := bucket.S3Config(), filepath.Join(dir, "bucket-secret")
	flags := []string{
		"--object.store.type", objectstore.TypeS3, "--object.store.endpoint", config.Endpoint, "--object.store.bucket", config.Bucket,
		"--object.store.region", config.Region, "--object.store.access.key", config.AccessKey, "--object.store.secret.key.file", secret,
	}
	if _, err := os.Stat(secret); err == nil { // a running process may be reading it
		return flags, nil
	}
	return flags, os.WriteFile(secret, []byte(config.SecretKey), 0o600)
}
