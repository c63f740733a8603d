package layout

// IsClusterID reports whether text has the form of a cluster's id, so that it is safe in a key.
func IsClusterID(text string) bool { return clusterIDText.MatchString(text) }
