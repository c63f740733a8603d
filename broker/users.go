package broker

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/ops"
)

var scramMechanisms = enumNames[int8]{unknownName, ops.ScramSHA256, ops.ScramSHA512}

type credentialInfo = kmsg.DescribeUserSCRAMCredentialsResponseResultCredentialInfo

// credentials are those of all users who have a password.
func (b *Broker) credentials(ctx context.Context, c *call) (map[string][]credentialInfo, itemStatus) {
	if rejection := admitAccountRequest(c); rejection.code != 0 {
		return nil, rejection
	}
	listed, err := b.plane.ListUsers(ctx, &ops.ListUsersRequest{})
	if err != nil {
		return nil, planeErrorStatus(err)
	}
	c.reserve(ctx, len(listed.Users), 0)
	all := map[string][]credentialInfo{}
	for _, u := range listed.Users {
		for _, has := range u.Credentials {
			all[u.Name] = append(all[u.Name], credentialInfo{Mechanism: scramMechanisms.number(has.Mechanism), Iterations: has.Iterations})
		}
	}
	return all, itemStatus{}
}

// describeUsers returns the SCRAM mechanisms of users. An empty list of users means all.
func (b *Broker) describeUsers(
	ctx context.Context, c *call, r *kmsg.DescribeUserSCRAMCredentialsRequest,
) *kmsg.DescribeUserSCRAMCredentialsResponse {
	all, whole := b.credentials(ctx, c)
	response := &kmsg.DescribeUserSCRAMCredentialsResponse{ErrorCode: whole.code, ErrorMessage: whole.message}
	names := maps.Keys(all)
	asked := map[string]int{}
	for _, u := range r.Users {
		asked[u.Name]++
	}
	if len(asked) > 0 {
		names = maps.Keys(asked)
	}
	for _, name := range slices.Sorted(names) {
		result := kmsg.DescribeUserSCRAMCredentialsResponseResult{User: name}
		v := whole
		switch {
		case v.code != 0:
		case asked[name] > 1:
			v = errorStatus(kerr.DuplicateResource, "duplicate user in the request")
		case all[name] == nil:
			v = errorStatus(kerr.ResourceNotFound, "the user does not exist or has no password")
		default:
			result.CredentialInfos = all[name]
		}
		result.ErrorCode = v.code
		result.ErrorMessage = v.message
		response.Results = append(response.Results, result)
	}
	return response
}

// alterUsers sets and removes passwords. The changes of one user are atomic.
func (b *Broker) alterUsers(
	ctx context.Context, c *call, r *kmsg.AlterUserSCRAMCredentialsRequest,
) *kmsg.AlterUserSCRAMCredentialsResponse {
	rejection := admitAccountRequest(c)
	response := kmsg.NewPtrAlterUserSCRAMCredentialsResponse()
	changes := changesOf(r)
	for _, name := range slices.Sorted(maps.Keys(changes)) {
		u := changes[name]
		v := cmp.Or(rejection, u.wrong, validationStatus(&u.request, kerr.UnacceptableCredential))
		if v.code == 0 {
			v = b.accessChangeStatus(b.plane.PutUser(ctx, &u.request))
			c.audit(v.code, "USER", name, "user %q, set %v, remove %v", name, u.set, u.request.DropMechanisms)
		}
		response.Results = append(response.Results,
			kmsg.AlterUserSCRAMCredentialsResponseResult{User: name, ErrorCode: v.code, ErrorMessage: v.message})
	}
	return response
}

// userChange is what a request asks for one user.
type userChange struct {
	request ops.PutUserRequest
	set     []string // the mechanisms of its credentials
	wrong   itemStatus
}

type userChanges map[string]*userChange

func changesOf(r *kmsg.AlterUserSCRAMCredentialsRequest) userChanges {
	changes := userChanges{}
	for _, d := range r.Deletions {
		if u, mechanism := changes.of(d.Name, d.Mechanism); u.wrong.code == 0 {
			u.request.DropMechanisms = append(u.request.DropMechanisms, mechanism)
		}
	}
	for _, s := range r.Upsertions {
		u, mechanism := changes.of(s.Name, s.Mechanism)
		if u.wrong.code != 0 {
			continue
		}
		credential := access.SaltedCredential(mechanism, s.Iterations, s.Salt, s.SaltedPassword)
		if len(s.SaltedPassword) != len(credential.StoredKey) {
			u.wrong = errorStatus(kerr.UnacceptableCredential, "the salted password must be as long as a hash of "+mechanism)
		}
		u.set = append(u.set, mechanism)
		u.request.Credentials = append(u.request.Credentials, credential)
	}
	return changes
}

// of returns the change of a user, and checks that it may include the given mechanism.
func (all userChanges) of(name string, number int8) (u *userChange, mechanism string) {
	if all[name] == nil {
		all[name] = &userChange{request: ops.PutUserRequest{Name: name}}
	}
	u = all[name]
	mechanism = scramMechanisms.name(number)
	switch {
	case mechanism == unknownName:
		u.wrong = errorStatus(kerr.UnsupportedSaslMechanism, "the mechanism must be SCRAM-SHA-256 or SCRAM-SHA-512")
	case slices.Contains(u.set, mechanism) || slices.Contains(u.request.DropMechanisms, mechanism):
		u.wrong = errorStatus(kerr.DuplicateResource, "duplicate mechanism for the same user")
	}
	return u, mechanism
}
