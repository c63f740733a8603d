package store

// The feature levels at which the rows that an entry writes have changed. Replaying an older log must write the older rows.
const (
	// eventLevel is the first feature level at which events are written.
	eventLevel = 2
	// largeChunkLevel is the first feature level at which a large inline file is stored in large rows.
	largeChunkLevel = 7
	// usageLevel is the first feature level at which the state tracks the live bytes of each file.
	usageLevel = 8
	// NarrowHoldLevel is the first feature level at which a hold can be limited to the files of its backup.
	NarrowHoldLevel = 13
)
