package console

// Decoded is a key or value that refers to a schema, converted to JSON. Problem says why, if it could not be converted.
type Decoded struct {
	// JSON is truncated to the same size as the field itself.
	JSON    Field  `json:"json"`
	Problem string `json:"problem,omitempty"`
	ID      int    `json:"id"`
	Type    string `json:"type"`
	// Subject is empty if the user has no permission to describe any subject that has the schema.
	Subject string `json:"subject"`
	Version int    `json:"version"`
}

// SchemaSubjectsRequest asks for the subjects of the schema registry that the user may describe.
type SchemaSubjectsRequest struct {
	// Match is the text of a search, as for Matcher. Offset is the number of matching subjects to skip.
	Match  string `json:"match"`
	Offset int64  `json:"offset,omitempty"`
}

// SchemaSubjects lists a page of the matching subjects in name order, each with its latest version.
type SchemaSubjects struct {
	// Enabled is false if the node knows no registry.
	Enabled  bool            `json:"enabled"`
	Subjects []SchemaVersion `json:"subjects"`
	// Total counts all matching subjects, including those that are not listed.
	Total int `json:"total"`
}

// SchemaSubjectRequest asks for a version of a subject, and for another to compare it with.
type SchemaSubjectRequest struct {
	Subject string `json:"subject"`
	// A Version of 0 means the latest version. An Against of 0 means the version before Version.
	Version int `json:"version"`
	Against int `json:"against"`
}

// SchemaSubject is a subject of the schema registry.
type SchemaSubject struct {
	Versions []int `json:"versions"`
	// Compatibility is the level in effect; empty if the registry does not say.
	Compatibility string        `json:"compatibility"`
	Shown         SchemaVersion `json:"shown"`
	// Against is nil for the first version.
	Against *SchemaVersion `json:"against"`
}

// SchemaVersion is a version of a subject. In a list it has neither text nor references.
type SchemaVersion struct {
	Subject    string            `json:"subject"`
	Version    int               `json:"version"`
	ID         int               `json:"id"`
	Type       string            `json:"type"`
	Text       string            `json:"text,omitempty"`
	References []SchemaReference `json:"references,omitempty"`
}

// SchemaReference identifies a version of another schema that a schema imports under Name.
type SchemaReference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Version int    `json:"version"`
}
