package azure

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"

	"github.com/cpnode/cpnode/objectstore"
)

var causes = map[string]objectstore.Cause{
	"ContainerNotFound": objectstore.CauseNoBucket, "ContainerBeingDeleted": objectstore.CauseNoBucket,
	"AuthenticationFailed": objectstore.CauseBadCredentials, "InvalidAuthenticationInfo": objectstore.CauseBadCredentials,
	"ServerBusy": objectstore.CauseThrottled, "OperationTimedOut": objectstore.CauseTimeout,
	"KeyVaultEncryptionKeyNotFound": objectstore.CauseEncryption, "KeyVaultAccessTokenCannotBeAcquired": objectstore.CauseEncryption,
}

// classify gives an error its cause and a text of one line. It drops the request's URL, which may hold a shared
// access signature.
func classify(err error) error {
	if classified, ok := errors.AsType[*objectstore.Error](err); ok {
		return classified
	}
	if failed, ok := errors.AsType[*url.Error](err); ok {
		return failed.Err
	}
	response, ok := errors.AsType[*azcore.ResponseError](err)
	switch {
	case !ok:
		return err
	case response.ErrorCode == "BlobNotFound":
		return objectstore.ErrNotFound
	case response.ErrorCode == "InvalidRange":
		return objectstore.ErrShort
	}
	e := &objectstore.Error{
		Cause: cmp.Or(causes[response.ErrorCode], objectstore.CauseOfStatus(response.StatusCode)),
		Err:   fmt.Errorf("the object store responded %d %.100s", response.StatusCode, response.ErrorCode),
	}
	if e.Cause == objectstore.CauseDenied {
		e.Check = "the credentials, the role Storage Blob Data Contributor on the container, and the account's firewall"
	}
	return e
}
