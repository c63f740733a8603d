package iceberg

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/objectstore"
)

// A restored cluster continues one version of the earlier cluster, whose later ones may have other records at the same offsets. Its
// metadata files name that version, and those of earlier restores, so that the state's path alone tells the ancestors from the rest.
const (
	metadataSuffix = ".metadata.json"
	// compressedSuffix is how engines know a compressed file.
	compressedSuffix = ".gz" + metadataSuffix
	inheritedInfix   = ".after-"
	// maxInherited keeps a path within the 256 bytes that the state takes.
	maxInherited = 4
)

// metadataPath takes the path of the version on which the commit is based.
func (o Origin) metadataPath(basePath, suffix string) string {
	inherited := inheritedBy(basePath)
	if base, ok := OriginOf(basePath); ok && base.ClusterID != o.ClusterID {
		inherited = slices.Insert(inherited, 0, base.shortened())
	}
	names := []string{o.String()}
	for _, last := range inherited[:min(len(inherited), maxInherited)] {
		names = append(names, last.String())
	}
	return "metadata/" + strings.Join(names, inheritedInfix) + suffix
}

// shortened has just enough to tell the versions of one table apart.
func (o Origin) shortened() Origin {
	return Origin{o.Version, time.UnixMilli(0), fmt.Sprintf("%.8s", o.ClusterID), o.nonce}
}

// inheritedBy returns the last version of each earlier cluster that a metadata file builds on, newest first.
func inheritedBy(path string) (inherited []Origin) {
	for _, name := range strings.Split(path, inheritedInfix)[1:] {
		if origin, ok := OriginOf(name); ok {
			inherited = append(inherited, origin)
		}
	}
	return inherited
}

// Versions are the paths of metadata files, newest first. Some may not have been committed, but each describes a whole table.
type Versions []string

// VersionsUpTo lists the metadata files of a version and of those before it.
func (f *Folder) VersionsUpTo(ctx context.Context, path string) (versions Versions, _ error) {
	current, _ := OriginOf(path)
	ends := append(inheritedBy(path), current.shortened())
	err := f.store.List(ctx, "metadata/", "", func(o objectstore.Object) bool {
		origin, isOwn := OriginOf(o.Key)
		if isOwn && strings.HasSuffix(o.Key, metadataSuffix) && slices.ContainsFunc(ends, origin.shortened().leadsTo) {
			versions = append(versions, o.Key)
		}
		return true
	})
	slices.Sort(versions)
	slices.Reverse(versions)
	return versions, err
}

func (o Origin) leadsTo(later Origin) bool {
	return o == later || (o.ClusterID == later.ClusterID && o.Version < later.Version)
}

// HasCommitOf reports whether the metadata file exists that was written together with a file.
func (v Versions) HasCommitOf(file string) bool {
	origin, _ := OriginOf(file)
	return slices.ContainsFunc(v, func(path string) bool { return strings.HasPrefix(path, "metadata/"+origin.String()) })
}

// Before returns the versions that are older than a file, and so cannot refer to it.
func (v Versions) Before(file string) Versions {
	origin, _ := OriginOf(file)
	return slices.DeleteFunc(slices.Clone(v), func(path string) bool {
		version, _ := OriginOf(path)
		return version.Version >= origin.Version
	})
}
