package clientlib

import "github.com/twmb/franz-go/pkg/kmsg"

const platformaticMetadata = 12

// platformaticNeeds has the rules of @platformatic/kafka, as seen with 2.15.0. It names itself on its first connection only, and is
// recognized on the others by its version of Metadata.
func (l Library) platformaticNeeds(rule Rule, request kmsg.Request) bool {
	if rule != NameOneLeader {
		return false
	}
	// It repeats a failed fetch as a whole, and ends its consumer unless one broker leads all its partitions.
	return l.name == "platformatic-kafka" || (!l.negotiated && hasVersion(request, kmsg.Metadata, platformaticMetadata))
}
