package action

import (
	"errors"
	"net/http"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/cpnode/cpnode/admin/kafkaclient"
	"github.com/cpnode/cpnode/admin/review"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/ops"
)

// maxMessageBytes bounds an error message. The limit is large enough to list the fields that make a schema incompatible.
const maxMessageBytes = 4000

// remedies refer to the fields and buttons of the web UI.
var remedies = review.Remedies{
	review.NameInTrash:      "the page of deleted topics restores them under another name, with the permission alter on the cluster",
	review.NameTaken:        "or restore this one under another name",
	review.GroupTypeUnclear: "choose the type of the new group",
	review.NoSchema:         "to encode JSON, enter %s as the schema",
	review.NoOffsets:        "name a topic",
	review.BatchTooLarge:    "raise that in the topic's configuration",
	review.OriginalDiffers:  "choose the dead-letter record itself instead",
	review.AccessOff:        "an administrator turns it on with `cpnode access on`",
	review.OriginalIsNewer:  "if the old topic is in the trash, restore it under another name, and resend from there",

	review.DeadLetterTopicMissing:  "create it with " + topicconfig.DeadLetterEnable.Name + "=true",
	review.DeadLetterTopicInTrash:  "the page of deleted topics restores it",
	review.DeadLetterTopicDisabled: "set " + topicconfig.DeadLetterEnable.Name + "=true in its config",
}

// refusal converts an error to an ops.Error, whose code determines how the web UI reacts. An ops.Error is returned unchanged. Otherwise a
// missing permission becomes Unauthorized, any other error becomes InvalidRequest, and the message gains its remedy.
func refusal(err error) error {
	if own, ok := errors.AsType[*ops.Error](err); ok {
		return own
	}
	code := ops.InvalidRequest
	if isDenial(err) {
		code = ops.Unauthorized
	}
	message := strings.TrimPrefix(remedies.Explain(err), "line 1: ") // a produced record is the only line of its input
	return ops.Errorf(code, "%.*s", maxMessageBytes, message)
}

// isDenial reports whether the schema registry or the broker has rejected a request for missing permissions.
func isDenial(err error) bool {
	if response, ok := errors.AsType[*sr.ResponseError](err); ok {
		return response.StatusCode == http.StatusForbidden
	}
	return errors.As(err, new(*kafkaclient.DeniedError))
}
