package acladmin

import (
	"cmp"
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/ops"
)

// requestPath matches the start of a validation error, and captures the name of the ACL's field.
var requestPath = regexp.MustCompile(`^(?:\w+: )?acls\[\d+\]\.(\w+)`)

// Validate checks ACLs as create-acls does. The error names the field without its path in the request, which the user has not written.
// principalField is the caller's name for the principal.
func Validate(acls []ops.ACL, principalField string) error {
	for some := range slices.Chunk(acls, ops.ACLsPerRequest) {
		request := &ops.CreateAclsRequest{ACLs: some}
		err := cmp.Or(wire.Check(request), request.Validate(ops.DefaultLimits()))
		if err == nil {
			continue
		}
		path := requestPath.FindStringSubmatch(err.Error())
		if path == nil {
			return err
		}
		names := map[string]string{"principal": principalField, "resource_name": "resource"}
		return errors.New(cmp.Or(names[path[1]], path[1]) + strings.TrimPrefix(err.Error(), path[0]))
	}
	return nil
}
