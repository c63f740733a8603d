package broker

import (
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/ops"
)

// failure is what clients are told when the control plane gives no answer: that another try
// may help, unless it says that it never will.
func failure(err error) int16 {
	if ops.HasCode(err, ops.InvalidRequest, ops.RequestTooLarge) {
		return kerr.InvalidRequest.Code
	}
	return kerr.RequestTimedOut.Code
}

// verdict is what a client is told of one item. The zero value says that it was done.
type verdict struct {
	code int16
	why  *string
}

func because(e *kerr.Error, why string) verdict { return verdict{e.Code, message(why)} }

// unanswered is the verdict where the control plane returned an error.
func unanswered(err error) verdict {
	if errors.Is(err, &ops.Error{Code: ops.UnsupportedFeatureLevel}) {
		return because(kerr.UnsupportedVersion, err.Error())
	}
	return verdict{failure(err), message(err.Error())}
}

// maxMessage bounds an error message, which may quote what a client sent.
const maxMessage = 400

func message(s string) *string {
	if len(s) > maxMessage {
		s = strings.ToValidUTF8(s[:maxMessage], "") + "..."
	}
	return &s
}
