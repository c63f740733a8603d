package glue

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"syscall"

	awsretry "github.com/aws/aws-sdk-go-v2/aws/retry"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/credentials/processcreds"
)

// The error messages in this file are stored in the state, as table problems. The messages omit request IDs and ports, so that a repeated
// failure has the same message and does not cause a new Raft log entry each time.

// apiError is an error response from AWS.
type apiError interface {
	error
	ErrorCode() string
	ErrorMessage() string
}

func errorCode(err error) string {
	if response, ok := errors.AsType[apiError](err); ok {
		return response.ErrorCode()
	}
	return ""
}

func statusOf(err error) int {
	if response, ok := errors.AsType[*awshttp.ResponseError](err); ok && response.Response != nil && response.Response.Response != nil {
		return response.HTTPStatusCode()
	}
	return 0
}

func rejectsCredentials(code string) bool {
	codes := []string{"UnrecognizedClientException", "InvalidSignatureException", "ExpiredTokenException", "InvalidClientTokenId"}
	return slices.Contains(codes, code)
}

// classify converts an SDK error into an error that the Publisher can act on: ErrChanged, ErrThrottled, ErrInvalid or ErrUnavailable. Any
// other result affects only one entry.
func classify(err error) error {
	if err == nil {
		return nil
	}
	code := errorCode(err)
	status := statusOf(err)
	_, isThrottled := awsretry.DefaultThrottleErrorCodes[code]
	isServerError := status >= http.StatusInternalServerError || code == "InternalServiceException" || code == "OperationTimeoutException"
	switch {
	case code == "ConcurrentModificationException" || code == "AlreadyExistsException":
		return ErrChanged
	case isThrottled || status == http.StatusTooManyRequests:
		return ErrThrottled
	case code == "InvalidInputException" || code == "ValidationException" || status == http.StatusRequestEntityTooLarge:
		return fmt.Errorf("%w: %s", ErrInvalid, rootCause(err))
	case code == "AccessDeniedException":
		return fmt.Errorf("%s; check the IAM policy and the Lake Formation permissions of the nodes", rootCause(err))
	case rejectsCredentials(code):
		return &rejection{"AWS rejects the credentials: " + rootCause(err)}
	// A refused connection, like rejected credentials, means that the request has certainly not taken effect.
	case errors.Is(err, syscall.ECONNREFUSED):
		return &rejection{fmt.Sprintf("%v: %s", ErrUnavailable, rootCause(err))}
	case code == "" || isServerError:
		return fmt.Errorf("%w: %s", ErrUnavailable, rootCause(err))
	}
	return errors.New(rootCause(err))
}

// credentialsError returns the error for AWS credentials that cannot be loaded, with the remedy.
func credentialsError(err error) error {
	reason := rootCause(err)
	if _, ok := errors.AsType[*processcreds.ProviderError](err); ok { // its message may quote the output, including the secret
		reason = "the profile's credential_process failed, or printed no valid credentials"
	}
	return &rejection{fmt.Sprintf("no AWS credentials: %s; check table.glue.role.arn, the node's IAM role, or AWS_ACCESS_KEY_ID", reason)}
}

// rootCause describes the innermost error on one line. The description omits request IDs and ports, so that a repeated failure yields the
// same message.
func rootCause(err error) string {
	if response, ok := errors.AsType[apiError](err); ok {
		return oneLine(response.ErrorCode() + ": " + response.ErrorMessage())
	}
	if lookup, ok := errors.AsType[*net.DNSError](err); ok {
		return "cannot resolve " + lookup.Name
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return "the request has timed out"
	}
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}
	return oneLine(err.Error())
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }
