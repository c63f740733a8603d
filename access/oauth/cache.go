package oauth

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"

	"github.com/cpnode/cpnode/internal/base/durable"
)

// savedKeys is a key set on disk, or on its way to a broker. Its JSON is a format between releases.
type savedKeys struct {
	Provider string `json:"provider"`
	keySet
}

// provider identifies where the keys come from, so that those of a former provider are not trusted. It is a hash because
// a URL may contain credentials.
func (v *Verifier) provider() string {
	return fmt.Sprintf("%x", sha256.Sum256([]byte(v.config.Issuer+"\n"+v.config.JWKSURL)))
}

// Export returns the known keys for Seed, or nil if there are none. They are public.
func (v *Verifier) Export() []byte { return v.export(v.keys.Load()) }

func (v *Verifier) export(keys *keySet) []byte {
	if keys == nil {
		return nil
	}
	data, err := json.Marshal(savedKeys{v.provider(), *keys})
	if err != nil { // keys that were parsed can be encoded
		return nil
	}
	return data
}

// Seed gives a verifier without keys those that another has exported, until it can fetch its own. It reports whether they
// were taken; those of another provider are not.
func (v *Verifier) Seed(exported []byte) bool {
	taken := v.seed(exported)
	if taken { // a later fetch saves only keys that differ from these
		v.writeCache()
	}
	return taken
}

func (v *Verifier) seed(exported []byte) bool {
	var saved savedKeys
	if json.Unmarshal(exported, &saved) != nil || saved.Provider != v.provider() {
		return false
	}
	keys, err := parseKeys(exported)
	return err == nil && v.keys.CompareAndSwap(nil, keys)
}

func (v *Verifier) readCache() {
	if v.cacheFile == "" {
		return
	}
	data, err := readFile(v.cacheFile)
	if !errors.Is(err, fs.ErrNotExist) && !v.seed(data) {
		v.logger.Warn("ignoring the saved OAuth keys: they are unreadable, or belong to another provider", "path", v.cacheFile)
	}
}

func (v *Verifier) writeCache() {
	if v.cacheFile == "" {
		return
	}
	v.saving.Lock()
	defer v.saving.Unlock()
	if err := writeFile(v.cacheFile, v.Export()); err != nil {
		v.logger.Warn("cannot save the OAuth keys; a restart will need the provider", "error", err)
	}
}

func writeFile(path string, data []byte) error {
	f, err := durable.Create(path)
	if err != nil {
		return err
	}
	if _, err = f.Write(data); err == nil {
		err = f.Keep()
	}
	return errors.Join(err, f.Close())
}
