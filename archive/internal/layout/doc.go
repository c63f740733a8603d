// Package layout has the keys and the formats of an archive, and the requests that read and write them: claims, bases, segments and
// floors. A [Catalog] is the listing of one cluster's archive.
package layout
