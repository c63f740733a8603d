package acceptance

import "slices"

// WarningCode identifies a warning in the report, which must not have the warning's message, because messages contain names.
type WarningCode string

// The warnings.
const (
	LargeObjectTimedOut WarningCode = "large_object_timed_out"
	OverwriteUntested   WarningCode = "overwrite_untested"
	ChecksumUntested    WarningCode = "checksum_untested"
	ChecksumUnverified  WarningCode = "checksum_unverified"
	KeepsVersions       WarningCode = "keeps_versions"
	LoadQueued          WarningCode = "load_queued"
	TableStoreUntested  WarningCode = "table_store_untested"
	ObjectsLeft         WarningCode = "objects_left"
	FilesLeft           WarningCode = "files_left"
)

// WarningReport is the publishable part of a warning.
type WarningReport struct {
	Code WarningCode `json:"code"`
	// Location is "store" or "copy" if the warning concerns one of the two.
	Location string `json:"location,omitempty"`
}

// Warn records a warning: the message for standard error, and the code for the report.
func (o *Outcome) Warn(code WarningCode, message string) {
	o.Warnings = append(o.Warnings, message)
	o.Report.Warnings = append(o.Report.Warnings, WarningReport{Code: code})
}

// warnAbout records a warning about a location, unless the message is empty. One message may cover several codes.
func (r *run) warnAbout(l *Location, message string, codes ...WarningCode) {
	if message == "" {
		return
	}
	r.Warnings = append(r.Warnings, message)
	location := "store"
	if l == r.Copy {
		location = "copy"
	}
	for _, code := range codes {
		if warning := (WarningReport{code, location}); !slices.Contains(r.Report.Warnings, warning) {
			r.Report.Warnings = append(r.Report.Warnings, warning)
		}
	}
}
