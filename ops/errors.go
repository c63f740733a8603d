package ops

import (
	"errors"
	"fmt"
	"slices"
)

// Code identifies an error, either of one item or of a whole request. The codes of items use Kafka's error names.
type Code string

// Errors of one item of a request. They are returned in a successful response, and do not affect the other items.
const (
	None                    Code = "NONE"
	UnknownTopicOrPartition Code = "UNKNOWN_TOPIC_OR_PARTITION"
	OffsetOutOfRange        Code = "OFFSET_OUT_OF_RANGE"
	InvalidProducerEpoch    Code = "INVALID_PRODUCER_EPOCH"
	OutOfOrderSequence      Code = "OUT_OF_ORDER_SEQUENCE_NUMBER"
	UnsupportedVersion      Code = "UNSUPPORTED_VERSION"
	TopicAlreadyExists      Code = "TOPIC_ALREADY_EXISTS"
	FileInUse               Code = "FILE_IN_USE"
	AlreadyInitialized      Code = "ALREADY_INITIALIZED"
	InvalidRequest          Code = "INVALID_REQUEST" // of an item or of a whole request

	InvalidConfig Code = "INVALID_CONFIG" // config keys of a topic contradict each other

	UnknownTopicID              Code = "UNKNOWN_TOPIC_ID"
	FencedLeaderEpoch           Code = "FENCED_LEADER_EPOCH" // the request's leader epoch is below the current one
	NotController               Code = "NOT_CONTROLLER"      // the request's leader epoch is above the current one
	NotLeaderOrFollower         Code = "NOT_LEADER_OR_FOLLOWER"
	InvalidUpdateVersion        Code = "INVALID_UPDATE_VERSION" // the request's partition epoch is not the current one
	IneligibleReplica           Code = "INELIGIBLE_REPLICA"
	ElectionNotNeeded           Code = "ELECTION_NOT_NEEDED"
	PreferredLeaderNotAvailable Code = "PREFERRED_LEADER_NOT_AVAILABLE"
	EligibleLeadersNotAvailable Code = "ELIGIBLE_LEADERS_NOT_AVAILABLE"
	DuplicateBroker             Code = "DUPLICATE_BROKER_REGISTRATION"
	StaleBrokerEpoch            Code = "STALE_BROKER_EPOCH"
	BrokerIDNotRegistered       Code = "BROKER_ID_NOT_REGISTERED"
	BrokerNotAvailable          Code = "BROKER_NOT_AVAILABLE" // the broker is fenced

	NotCoordinator  Code = "NOT_COORDINATOR" // the group epoch of the request is not the group's
	GroupIDNotFound Code = "GROUP_ID_NOT_FOUND"
	NonEmptyGroup   Code = "NON_EMPTY_GROUP"

	FencedStateEpoch Code = "FENCED_STATE_EPOCH" // the holder epoch of the request is not the row's

	ResourceNotFound  Code = "RESOURCE_NOT_FOUND" // a user, a credential or a token
	DuplicateResource Code = "DUPLICATE_RESOURCE"
	PolicyViolation   Code = "POLICY_VIOLATION" // a limit on their number would be exceeded

	InvalidProducerIDMapping  Code = "INVALID_PRODUCER_ID_MAPPING" // the transactional id is unknown, or has another producer id
	ProducerFenced            Code = "PRODUCER_FENCED"
	InvalidTxnState           Code = "INVALID_TXN_STATE"
	InvalidCommitOffsetSize   Code = "INVALID_COMMIT_OFFSET_SIZE"
	OperationNotAttempted     Code = "OPERATION_NOT_ATTEMPTED"
	CoordinatorLoadInProgress Code = "COORDINATOR_LOAD_IN_PROGRESS" // the open transaction has another number
	TransactionalIDNotFound   Code = "TRANSACTIONAL_ID_NOT_FOUND"
)

// Errors of a whole request. The response is then an [Error], and nothing was changed, except with OutcomeUnknown.
const (
	Unauthenticated         Code = "UNAUTHENTICATED"
	Unauthorized            Code = "UNAUTHORIZED"
	UnknownOperation        Code = "UNKNOWN_OPERATION"
	MethodNotAllowed        Code = "METHOD_NOT_ALLOWED"
	UnsupportedMediaType    Code = "UNSUPPORTED_MEDIA_TYPE"
	ObjectKeyConflict       Code = "OBJECT_KEY_CONFLICT"
	ObjectKeyFenced         Code = "OBJECT_KEY_FENCED"
	InlineRefused           Code = "INLINE_REFUSED"
	RequestTooLarge         Code = "REQUEST_TOO_LARGE"
	Overloaded              Code = "OVERLOADED"
	Internal                Code = "INTERNAL"
	UnsupportedFeatureLevel Code = "UNSUPPORTED_FEATURE_LEVEL"
	NoLeader                Code = "NO_LEADER"
	ShuttingDown            Code = "SHUTTING_DOWN"
	StorageFull             Code = "STORAGE_FULL"
	ClusterReadOnly         Code = "CLUSTER_READ_ONLY"
	NodeCorrupt             Code = "NODE_CORRUPT"
	OutcomeUnknown          Code = "OUTCOME_UNKNOWN"
	NotCaughtUp             Code = "NOT_CAUGHT_UP"
	ThrottlingQuotaExceeded Code = "THROTTLING_QUOTA_EXCEEDED"
)

// Error is the error of a whole request. For errors.Is, two of them are equal if their codes are.
type Error struct {
	Code    Code
	Message string
	// RetryAfterMs is how long the caller must wait after ThrottlingQuotaExceeded.
	RetryAfterMs int64 `json:",omitzero"`
}

func (e *Error) Error() string { return fmt.Sprintf("%s: %s", e.Code, e.Message) }

// Is reports whether target is an *Error with the same code.
func (e *Error) Is(target error) bool {
	t, ok := target.(*Error)
	return ok && t.Code == e.Code
}

// HasCode reports whether err is, or wraps, an *Error with one of the codes.
func HasCode(err error, codes ...Code) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && slices.Contains(codes, e.Code)
}

// RefusedForNow reports whether err is a temporary rejection. Nothing was changed, and the same request can be retried after a pause.
func RefusedForNow(err error) bool {
	return HasCode(err, NoLeader, Overloaded, StorageFull, ShuttingDown, NotCaughtUp)
}

// Errorf returns an *Error with the given code and a formatted message.
func Errorf(code Code, format string, args ...any) *Error {
	return &Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

// invalid returns an INVALID_REQUEST error (HTTP status 400) that names the offending field.
func invalid(field, problem string, args ...any) *Error {
	return &Error{Code: InvalidRequest, Message: field + ": " + fmt.Sprintf(problem, args...)}
}

// atMost returns a REQUEST_TOO_LARGE error (HTTP status 413) if the list in field has more than limit elements, and otherwise nil.
func atMost(field string, n, limit int) error {
	if n > limit {
		return Errorf(RequestTooLarge, "%s: %d elements, the limit is %d", field, n, limit)
	}
	return nil
}
