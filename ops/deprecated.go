package ops

// GoesByAge is the name that DependsOnAge had up to release 0.4.0.
//
// Deprecated: Use DependsOnAge.
func GoesByAge(w Write) bool { return DependsOnAge(w) }

// KeepAges is the name that WithoutAgeChecks had up to release 0.4.0.
//
// Deprecated: Use WithoutAgeChecks.
func KeepAges(w Write, s Settings) (Write, Settings) { return WithoutAgeChecks(w, s) }
