// Package storelocation names object stores, for people and for the claims of a mirror's copy.
package storelocation

import (
	"cmp"
	"path/filepath"
	"strings"

	"github.com/cpnode/cpnode/objectstore"
)

// URL names a store without its credentials, in the form of object.store.url.
func URL(c objectstore.Config) string {
	c, _ = c.Resolve() // it is validated
	if c.Type == objectstore.TypeDirectory {
		directory, _ := filepath.Abs(c.Directory)
		return "file://" + strings.TrimSuffix(cmp.Or(directory, c.Directory), "/") + "/" + c.Prefix
	}
	scheme := map[string]string{objectstore.TypeS3: "s3", objectstore.TypeGCS: "gs", objectstore.TypeAzure: "azblob"}[c.Type]
	return scheme + "://" + c.S3.Bucket + "/" + c.Prefix
}

// Of is URL with the parameters that choose the service, so that a command finds the store by it alone.
func Of(c objectstore.Config) string {
	c, _ = c.Resolve() // it is validated
	var parameters []string
	if c.S3.Endpoint != "" {
		parameters = append(parameters, "endpoint="+c.S3.Endpoint)
	}
	if c.Type == objectstore.TypeAzure && c.S3.AccessKey != "" {
		parameters = append(parameters, "account="+c.S3.AccessKey)
	}
	if len(parameters) == 0 {
		return URL(c)
	}
	return URL(c) + "?" + strings.Join(parameters, "&")
}
