package objectstore

import (
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/internal/base/configerr"
)

var schemes = map[string]string{"s3": TypeS3, "gs": TypeGCS, "azblob": TypeAzure, "file": TypeDirectory}

const urlForms = "s3://bucket/prefix, gs://bucket/prefix, azblob://container/prefix or file:///directory"

// Resolve returns the configuration with the fields that URL implies. It fails if URL is invalid or contradicts
// another field. Resolving twice changes nothing.
func (c *Config) Resolve() (Config, error) {
	r := *c
	if c.URL == "" {
		return r, nil
	}
	named, err := parseURL(c.URL)
	if err != nil {
		return *c, err
	}
	for _, f := range []struct {
		name     configerr.Name
		field    *string
		implied  string
		optional bool // the field may add what the URL leaves out
	}{
		{"Type", &r.Type, named.Type, false},
		{"Directory", &r.Directory, named.Directory, false},
		{"S3.Bucket", &r.S3.Bucket, named.S3.Bucket, false},
		{"Prefix", &r.Prefix, named.Prefix, true},
		{"S3.Endpoint", &r.S3.Endpoint, named.S3.Endpoint, named.Type != TypeDirectory},
		{"S3.Region", &r.S3.Region, named.S3.Region, true},
		{"S3.AccessKey", &r.S3.AccessKey, named.S3.AccessKey, true},
	} {
		switch {
		case *f.field == "":
			*f.field = f.implied
		case *f.field != f.implied && (f.implied != "" || !f.optional):
			return *c, configerr.Errorf("URL", "%s contradicts %s, which is %q: remove one of them", c.URL, f.name, *f.field)
		}
	}
	return r, nil
}

// parseURL quotes the URL in errors only once it is known to hold no secret.
func parseURL(text string) (c Config, err error) {
	u, err := url.Parse(text)
	switch {
	case err != nil:
		return c, configerr.Errorf("URL", "is not a URL: write %s, and put no credentials in it", urlForms)
	case u.User != nil:
		return c, configerr.Errorf("URL", "must not contain credentials: set %s", configerr.Name("S3.AccessKey, S3.SecretKey"))
	case u.Scheme == "http" || u.Scheme == "https":
		return c, configerr.Errorf("URL", "must be %s; the service's address belongs in %s", urlForms, configerr.Name("S3.Endpoint"))
	case schemes[u.Scheme] == "" || u.Opaque != "" || u.Fragment != "":
		return c, configerr.Errorf("URL", "must be %s", urlForms)
	}
	c.Type = schemes[u.Scheme]
	if err := c.setParameters(u.RawQuery); err != nil {
		return c, err
	}
	path := strings.Trim(u.Path, "/")
	switch {
	case c.Type == TypeDirectory && (u.Host != "" && u.Host != "localhost" || u.Path == ""):
		return c, configerr.Errorf("URL", "%q needs an absolute path, after three slashes: file:///directory", text)
	case c.Type == TypeDirectory:
		c.Directory = u.Path
		return c, nil
	case u.Host == "":
		return c, configerr.Errorf("URL", "%q has no bucket: write %s://bucket/prefix", text, u.Scheme)
	case strings.Contains(u.Host, ":") || strings.HasSuffix(u.Host, ".amazonaws.com") || strings.HasSuffix(u.Host, ".core.windows.net"):
		return c, configerr.Errorf("URL", "%q must begin with the bucket; the service's address belongs in %s", text, configerr.Name("S3.Endpoint"))
	case strings.Contains(path, "//") || strings.TrimSpace(path) != path:
		return c, configerr.Errorf("URL", "%q has an empty path element or white space around its prefix: remove it", text)
	case path != "":
		c.Prefix = path + "/"
	}
	c.S3.Bucket = u.Host
	return c, nil
}

func (c *Config) setParameters(rawQuery string) error {
	fields := map[string]map[string]*string{
		TypeS3:    {"endpoint": &c.S3.Endpoint, "region": &c.S3.Region},
		TypeGCS:   {"endpoint": &c.S3.Endpoint},
		TypeAzure: {"endpoint": &c.S3.Endpoint, "account": &c.S3.AccessKey},
	}[c.Type]
	query, err := url.ParseQuery(rawQuery)
	if err != nil {
		return configerr.Errorf("URL", "%w", err)
	}
	for _, name := range slices.Sorted(maps.Keys(query)) {
		if fields[name] == nil || len(query[name]) > 1 {
			return configerr.Errorf("URL", "unknown or repeated parameter %q: type %s takes %q", name, c.Type, slices.Sorted(maps.Keys(fields)))
		}
		*fields[name] = query.Get(name)
	}
	return nil
}
