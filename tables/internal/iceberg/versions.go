package iceberg

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/objectstore"
)

// A restored cluster continues a table from one version of the earlier cluster. The earlier cluster's later versions may have different
// records at the same offsets, so they are not ancestors. The name of each metadata file therefore includes the version from which the
// table continued, for this restore and for earlier restores. The path in the state is then enough to identify the ancestors.
const (
	metadataSuffix = ".metadata.json"
	// compressedSuffix is the suffix by which query engines recognize a compressed metadata file.
	compressedSuffix = ".gz" + metadataSuffix
	// ancestorInfix precedes each such version in a name, and level12Infix does so in a name from below feature level 13.
	ancestorInfix = "--"
	level12Infix  = ".after-"
	// maxInherited limits the restores recorded in a path, to keep the path within the state's limit of 256 bytes.
	maxInherited = 4
)

// portablePath matches the metadata files that Trino loads through a metastore such as Glue. Iceberg prescribes a version and a UUID, and
// Trino rejects a name unless only hexadecimal digits and hyphens follow the version.
var portablePath = regexp.MustCompile(`^metadata/\d+-[-0-9a-f]+(\.gz)?\.metadata\.json$`)

// HasPortablePath reports whether all engines accept the name of the table's metadata file.
func (t *Table) HasPortablePath() bool { return portablePath.MatchString(t.Path) }

// metadataPath returns the path of the change's metadata file. basePath is the metadata file of the version that the change is based on.
// After a cluster restore, the name also lists the last version that the table inherited from each earlier cluster.
func (c *Change) metadataPath(basePath, suffix string) string {
	inherited := inheritedBy(basePath)
	if base, ok := OriginOf(basePath); ok && base.ClusterID != c.Origin.ClusterID {
		inherited = slices.Insert(inherited, 0, base.shortened())
	}
	name := c.Origin.String()
	for _, last := range inherited[:min(len(inherited), maxInherited)] {
		if c.NeedsPortablePath {
			// The nonces of earlier releases are not hexadecimal.
			name += fmt.Sprintf("%s%d-%s-%x", ancestorInfix, last.Version, last.ClusterID, last.nonce)
		} else {
			name += level12Infix + last.String()
		}
	}
	return "metadata/" + name + suffix
}

// shortened returns an abbreviated origin, which is just enough to distinguish the versions of one table.
func (o Origin) shortened() Origin {
	return Origin{o.Version, time.UnixMilli(0), fmt.Sprintf("%.8s", o.ClusterID), o.nonce}
}

// inheritedBy returns the last version of each earlier cluster that a metadata file builds on, newest first.
func inheritedBy(path string) (inherited []Origin) {
	for _, name := range strings.Split(path, level12Infix)[1:] {
		if origin, ok := OriginOf(name); ok {
			inherited = append(inherited, origin)
		}
	}
	for _, name := range strings.Split(path, ancestorInfix)[1:] {
		origin := Origin{Time: time.UnixMilli(0)}
		if _, err := fmt.Sscanf(strings.ReplaceAll(name, "-", " "), "%d %s %x", &origin.Version, &origin.ClusterID, &origin.nonce); err == nil {
			inherited = append(inherited, origin)
		}
	}
	return inherited
}

// Versions lists the paths of metadata files, newest first. A listed file may never have been committed, but each describes a whole table.
type Versions []string

// VersionsUpTo lists the metadata file at path and the metadata files of all possible ancestors. These versions are the candidates for a
// rewind. Versions that an earlier cluster wrote after the restore point are omitted.
func (f *Folder) VersionsUpTo(ctx context.Context, path string) (versions Versions, _ error) {
	current, _ := OriginOf(path)
	// ends holds the last ancestor from each cluster: from the clusters before each restore, and from the cluster that wrote path.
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

// leadsTo reports whether o is the same commit as later, or an earlier version from the same cluster.
func (o Origin) leadsTo(later Origin) bool {
	return o == later || (o.ClusterID == later.ClusterID && o.Version < later.Version)
}

// HasCommitOf reports whether the list includes the metadata file of the commit that wrote the given file. If not, a missing file was lost
// together with its whole commit, which is the condition for rewinding a table whose current version is still readable.
func (v Versions) HasCommitOf(file string) bool {
	origin, _ := OriginOf(file)
	return slices.ContainsFunc(v, func(path string) bool { return strings.HasPrefix(path, "metadata/"+origin.String()) })
}

// Before returns the versions that are older than a file, and therefore cannot refer to the file.
func (v Versions) Before(file string) Versions {
	origin, _ := OriginOf(file)
	return slices.DeleteFunc(slices.Clone(v), func(path string) bool {
		version, _ := OriginOf(path)
		return version.Version >= origin.Version
	})
}
