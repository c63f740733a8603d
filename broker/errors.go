package broker

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/ops"
)

// itemErrors are what clients are told of one partition or topic.
var itemErrors = map[ops.Code]*kerr.Error{
	ops.UnknownTopicOrPartition: kerr.UnknownTopicOrPartition,
	ops.OffsetOutOfRange:        kerr.OffsetOutOfRange,
	ops.InvalidProducerEpoch:    kerr.InvalidProducerEpoch,
	ops.OutOfOrderSequence:      kerr.OutOfOrderSequenceNumber,
	ops.TopicAlreadyExists:      kerr.TopicAlreadyExists,
	ops.InvalidRequest:          kerr.InvalidRequest,
	ops.ResourceNotFound:        kerr.ResourceNotFound,
	ops.PolicyViolation:         kerr.PolicyViolation,
}

// codeOf is the number of an item's error.
func codeOf(code ops.Code) int16 {
	if code == ops.None {
		return 0
	}
	if e, ok := itemErrors[code]; ok {
		return e.Code
	}
	return kerr.UnknownServerError.Code
}

// failure is what clients are told when the control plane gives no answer: that another try
// may help, unless it says that it never will.
func failure(err error) int16 {
	if ops.HasCode(err, ops.InvalidRequest, ops.RequestTooLarge) {
		return kerr.InvalidRequest.Code
	}
	return kerr.RequestTimedOut.Code
}
