package broker

import (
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
