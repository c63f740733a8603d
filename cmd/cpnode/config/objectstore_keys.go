package config

import (
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/server"
)

var objectStoreKeys = []Key{
	{"object.store.type", false, func(c *Config) value {
		return oneOf(&c.ObjectStore.Type, server.NoObjectStore, objectstore.TypeDirectory, objectstore.TypeS3, objectstore.TypeMemory)
	},
		"Type of the object store. none: objects are deleted by another system. memory: not persisted, for tests."},
	{"object.store.directory", false, func(c *Config) value { return path(&c.ObjectStore.Directory) },
		"For type directory: the directory, which must exist."},
	{"object.store.endpoint", false, func(c *Config) value { return text(&c.ObjectStore.S3.Endpoint, "URL") },
		"For type s3: the endpoint URL (scheme, host and port)."},
	{"object.store.bucket", false, func(c *Config) value { return text(&c.ObjectStore.S3.Bucket, "") },
		"For type s3: the bucket, which must exist."},
	{"object.store.region", false, func(c *Config) value { return text(&c.ObjectStore.S3.Region, "") },
		"For type s3: the region; empty detects it from the endpoint."},
	{"object.store.access.key", false, func(c *Config) value { return text(&c.ObjectStore.S3.AccessKey, "") },
		"Access key ID; empty uses the default AWS credential chain."},
	{"object.store.secret.key.file", false, func(c *Config) value { return path(&c.ObjectSecretFile) },
		"File that contains only the secret access key."},
	{"object.store.prefix", false, func(c *Config) value { return text(&c.ObjectStore.Prefix, "") },
		"Prefix prepended verbatim to every object key; end a path with a slash."},
}
