package action

import (
	"errors"
	"net/http"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/cpnode/cpnode/admin/kafkaclient"
	"github.com/cpnode/cpnode/ops"
)

// maxMessageBytes bounds an error message. The limit is large enough to list the fields that make a schema incompatible.
const maxMessageBytes = 4000

// withoutFlags removes references to command-line flags from the errors of code that is shared with the command line.
var withoutFlags = strings.NewReplacer(
	"line 1: ", "",
	": use --topic with --to", ": name a topic",
	", or try another --compression", "",
	" with --name", "",
	"--unset: ", "",
	"--config, --unset: ", "",
)

// refusal converts an error to an ops.Error, whose code determines how the web UI reacts. An ops.Error is returned unchanged. Otherwise a
// missing permission becomes Unauthorized, any other error becomes InvalidRequest, and the message loses its references to command-line
// flags, which the web UI does not have.
func refusal(err error) error {
	if own, ok := errors.AsType[*ops.Error](err); ok {
		return own
	}
	code := ops.InvalidRequest
	if isDenial(err) {
		code = ops.Unauthorized
	}
	return ops.Errorf(code, "%.*s", maxMessageBytes, withoutFlags.Replace(err.Error()))
}

// isDenial reports whether the schema registry or the broker has rejected a request for missing permissions.
func isDenial(err error) bool {
	if response, ok := errors.AsType[*sr.ResponseError](err); ok {
		return response.StatusCode == http.StatusForbidden
	}
	return errors.As(err, new(*kafkaclient.DeniedError))
}
