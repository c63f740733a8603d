package iceberg

import (
	"context"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/objectstore"
)

// A restored cluster continues one version of the earlier cluster, whose later ones may have other records at the same offsets. Its
// metadata files name that version, so that the state's path alone tells the table's ancestors from the rest.
const (
	metadataSuffix = ".metadata.json"
	inheritedInfix = ".after-"
)

// metadataPath takes the path of the version on which the commit is based.
func (o Origin) metadataPath(basePath string) string {
	inherited, ok := OriginOf(basePath)
	if ok && inherited.ClusterID == o.ClusterID {
		inherited, ok = inheritedBy(basePath)
	}
	if !ok {
		return "metadata/" + o.String() + metadataSuffix
	}
	return "metadata/" + o.String() + inheritedInfix + inherited.String() + metadataSuffix
}

// inheritedBy returns the last version of an earlier cluster that a metadata file builds on.
func inheritedBy(path string) (Origin, bool) {
	_, name, _ := strings.Cut(path, inheritedInfix)
	return OriginOf(name)
}

// Versions are the paths of metadata files, newest first. Some may not have been committed, but each describes a whole table.
type Versions []string

// VersionsUpTo lists the metadata files of a version and of those before it.
func (f *Folder) VersionsUpTo(ctx context.Context, path string) (versions Versions, _ error) {
	current, _ := OriginOf(path)
	inherited, _ := inheritedBy(path)
	err := f.store.List(ctx, "metadata/", "", func(o objectstore.Object) bool {
		origin, isOwn := OriginOf(o.Key)
		if isOwn && strings.HasSuffix(o.Key, metadataSuffix) && (origin.leadsTo(current) || origin.leadsTo(inherited)) {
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
