package acceptance

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/demo"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/settings"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/objectstore/storelocation"
)

// Location is a new random prefix in one of the user's object stores.
type Location struct {
	config  config.Config // has defaults, except for the object store
	id      string        // the random element of the prefix
	objects *objectstore.Lazy
	// isUsed is set once the store is open. Until then, the test has written nothing there.
	isUsed bool
}

// NewLocation chooses a prefix below the prefix of c and parent. It takes only the object store from c, and makes no request.
// The caller closes the location.
func NewLocation(c config.Config, parent string) (_ *Location, err error) {
	l := &Location{config: config.Default(), id: rand.Text()}
	l.config.ObjectSecretFile = c.ObjectSecretFile
	l.config.ObjectStore = objectstore.Config{
		Type: c.ObjectStore.Type, Directory: c.ObjectStore.Directory, S3: c.ObjectStore.S3,
		Prefix: c.ObjectStore.Prefix + parent + l.id + "/",
	}
	if l.objects, err = l.config.LazyObjectStore(); err != nil {
		return nil, err
	}
	return l, nil
}

// URL names the prefix for the user.
func (l *Location) URL() string { return storelocation.URL(l.config.ObjectStore) }

// Close releases the connections to the store.
func (l *Location) Close() {
	_ = l.objects.Close() // every request has ended
}

// cleanUp deletes all objects, also after ctx has ended. It returns a message about what remains, or "".
func (l *Location) cleanUp(ctx context.Context) (remains string) {
	if !l.isUsed {
		return ""
	}
	if err := (&demo.StoreCheck{Objects: l.objects}).CleanUp(ctx); err != nil {
		return fmt.Sprintf("%v; delete everything under %s", err, l.URL())
	}
	store := l.config.ObjectStore
	if store.Type != objectstore.TypeDirectory {
		return ""
	}
	// A directory store keeps empty directories, and the temporary files of a killed node.
	if err := os.RemoveAll(filepath.Join(store.Directory, filepath.FromSlash(store.Prefix))); err != nil {
		return fmt.Sprintf("%v; delete everything under %s", err, l.URL())
	}
	return ""
}

// versionsNotice warns that deleted objects may still be billed, or returns "". Only S3 services announce versioning.
func (l *Location) versionsNotice() string {
	storeType := l.config.ObjectStore.Type
	switch {
	case !l.isUsed:
		return ""
	case objectstore.HazardsOf(l.objects).Versioning != "":
		return "the bucket keeps versions, so the deleted objects remain as noncurrent versions under " + l.URL()
	case storeType == objectstore.TypeGCS || storeType == objectstore.TypeAzure:
		return "if the bucket has soft delete or versioning, the deleted objects remain under " + l.URL() + " until they expire"
	}
	return ""
}

// clusterStore is the prefix of one cluster within a Location.
type clusterStore struct {
	objects objectstore.Store
	// configFile gives a child process the same prefix.
	configFile string
	// urlSuffix is how the URL of the prefix ends, in any scheme.
	urlSuffix string
}

// newClusterStore writes the configuration file of a prefix within the location into dir.
func (l *Location) newClusterStore(dir, name string) (*clusterStore, error) {
	c := l.config
	c.ObjectStore.Prefix += name + "/"
	keys := map[string]any{}
	for _, s := range settings.OfStore(c) {
		keys[s.Key] = s.Value
	}
	if c.ObjectSecretFile != "" {
		keys["object.store.secret.key.file"] = c.ObjectSecretFile
	}
	content, err := yaml.Marshal(keys)
	if err != nil {
		return nil, err
	}
	s := &clusterStore{
		objects:    objectstore.WithPrefix(l.objects, name+"/"),
		configFile: filepath.Join(dir, name+".yaml"),
		urlSuffix:  "/" + l.id + "/" + name + "/",
	}
	return s, os.WriteFile(s.configFile, content, 0o600)
}

// keyOf returns the key for a URL in a table's metadata. It reports false if the URL is outside the prefix.
func (s *clusterStore) keyOf(url string) (key string, ok bool) {
	_, key, ok = strings.Cut(url, s.urlSuffix)
	return key, ok
}
