package rewrite

import (
	"time"

	"github.com/cpnode/cpnode/ops"
)

// LifeClass says which rows may share an object: it is deleted only when the last of them is.
type LifeClass int

// Classes 0 to 5 end at 1, 4, 16, 64, 256 and 1,024 hours. Each costs a PUT where it occurs, so they are few.
const (
	longLived LifeClass = 6 + iota
	compactedLife
)

// ClassOf returns the class of rows that are kept for the given lifetime.
func ClassOf(life ops.Lifetime) LifeClass {
	switch {
	case life.Compacted:
		return compactedLife
	case life.Ms == 0:
		return longLived
	}
	class := LifeClass(0)
	for end := time.Hour.Milliseconds(); class < longLived && life.Ms > end; end *= 4 {
		class++
	}
	return class
}
