package group

import (
	"cmp"
	"unicode/utf8"

	"github.com/cpnode/cpnode/ops"
)

// versionedPlane is a Plane that tells what it accepts. Any other is taken to have the default limits and the
// lowest feature level.
type versionedPlane interface {
	FeatureLevel() uint64
	Settings() ops.Settings
}

func limitsOf(plane Plane) ops.Limits {
	if p, ok := plane.(versionedPlane); ok {
		return cmp.Or(p.Settings().Limits, ops.DefaultLimits())
	}
	return ops.DefaultLimits()
}

func levelOf(plane Plane) uint64 {
	if p, ok := plane.(versionedPlane); ok {
		return p.FeatureLevel()
	}
	return ops.GroupsLevel
}

// maxGroupID is how long a group's id may be, in bytes.
const maxGroupID = 1024

// ValidID reports whether the control plane accepts id as the id of a group.
func ValidID(id string) bool { return len(id) <= maxGroupID && utf8.ValidString(id) }

// validText replaces each byte that is not UTF-8 by U+FFFD, as Kafka does when it reads a string.
func validText(s string) string {
	if utf8.ValidString(s) {
		return s
	}
	return string([]rune(s))
}
