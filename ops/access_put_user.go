package ops

import (
	"crypto/sha256"
	"crypto/sha512"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/cpnode/cpnode/store"
)

// PutUserRequest creates or updates a user. The caller hashes the password as in SCRAM (RFC 5802); in Go,
// access.Credentials does.
//
// Each write of users and ACLs waits for all nodes, and lists those that did not confirm it in `behind`. The errors are
// `DUPLICATE_RESOURCE`, `RESOURCE_NOT_FOUND`, and `POLICY_VIOLATION` beyond 10,000 users, 32 tokens per user, or 50,000
// ACLs.
type PutUserRequest struct {
	Name           string       `json:"name" maxlen:"256"`
	MustBeNew      bool         `json:"must_be_new" default:"false"`
	MustExist      bool         `json:"must_exist" default:"false"`
	Role           string       `json:"role" default:"" doc:"admin (all permissions) or user; empty = unchanged, or user for a new user."`
	Credentials    []Credential `json:"credentials" default:"[]" doc:"Each replaces the existing credential for its mechanism."`
	DropMechanisms []string     `json:"drop_mechanisms" default:"[]" oneof:"SCRAM-SHA-256,SCRAM-SHA-512" doc:"Credentials to remove. Removing the last one deletes the user, as in Kafka."`
	DecoyKey       string       `json:"decoy_key,omitzero" default:"" maxlen:"64" doc:"Omit it: the leader generates it. The first one seeds the fake salts returned for users that do not exist."`
}

// Credential is what a server keeps of a password for one SCRAM mechanism (RFC 5802).
type Credential struct {
	Mechanism  string `json:"mechanism" oneof:"SCRAM-SHA-256,SCRAM-SHA-512"`
	Iterations int32  `json:"iterations"`
	Salt       Bytes  `json:"salt"`
	StoredKey  Bytes  `json:"stored_key"`
	ServerKey  Bytes  `json:"server_key"`
}

// PutUserResponse is DUPLICATE_RESOURCE or RESOURCE_NOT_FOUND where the user or a credential is not as asked, and
// POLICY_VIOLATION where there are too many users.
type PutUserResponse struct{ AccessChange }

// The roles of users.
const (
	RoleAdmin = "admin"
	RoleUser  = "user"
)

// The mechanisms of credentials, and Kafka's bounds for their iterations.
const (
	ScramSHA256   = "SCRAM-SHA-256"
	ScramSHA512   = "SCRAM-SHA-512"
	MinIterations = 4096
	MaxIterations = 16384
)

// AnonymousName is the name of whoever comes without one.
const AnonymousName = "ANONYMOUS"

const maxSaltBytes = 256

// Validate refuses a user who could never log in.
func (r *PutUserRequest) Validate(Limits) error {
	if err := checkUserName(r.Name); err != nil {
		return err
	}
	if r.Role != "" && r.Role != RoleAdmin && r.Role != RoleUser {
		return invalid("role", "must be admin, user or empty")
	}
	mechanisms := slices.Clone(r.DropMechanisms)
	for i, c := range r.Credentials {
		if err := c.check(fmt.Sprintf("credentials[%d]", i)); err != nil {
			return err
		}
		mechanisms = append(mechanisms, c.Mechanism)
	}
	if slices.Sort(mechanisms); len(slices.Compact(mechanisms)) < len(mechanisms) {
		return invalid("credentials, drop_mechanisms", "specify each mechanism at most once")
	}
	return nil
}

func checkUserName(name string) error {
	switch {
	case name == "":
		return invalid("name", "must not be empty")
	case name == AnonymousName || name == Wildcard:
		return invalid("name", "%s is reserved in ACLs: choose another name", name)
	case strings.Contains(name, ":"):
		return invalid("name", "must not contain a colon, which ends the user name in HTTP Basic authentication")
	case !printable(name) || strings.TrimSpace(name) != name:
		return invalid("name", "must be printable UTF-8, without leading or trailing spaces")
	}
	return nil
}

func printable(s string) bool {
	return utf8.ValidString(s) && !strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsPrint(r) })
}

func (c *Credential) check(field string) error {
	size := sha256.Size
	if c.Mechanism == ScramSHA512 {
		size = sha512.Size
	}
	switch {
	case c.Iterations < MinIterations || c.Iterations > MaxIterations:
		return invalid(field+".iterations", "must be %d to %d", MinIterations, MaxIterations)
	case len(c.Salt) == 0 || len(c.Salt) > maxSaltBytes:
		return invalid(field+".salt", "must have 1 to %d bytes", maxSaltBytes)
	case len(c.StoredKey) != size || len(c.ServerKey) != size:
		return invalid(field, "stored_key and server_key of %s have %d bytes", c.Mechanism, size)
	}
	return nil
}

func (r *PutUserRequest) withoutSecrets() any {
	hidden := *r
	hidden.Credentials = nil
	hidden.DecoyKey = ""
	for _, c := range r.Credentials {
		hidden.Credentials = append(hidden.Credentials, Credential{Mechanism: c.Mechanism, Iterations: c.Iterations})
	}
	return &hidden
}

// Begin logs one entry.
func (r *PutUserRequest) Begin(Settings) Steps { return logWhole(r) }

func (r *PutUserRequest) decide(tx *store.ReadTx, _ int64) (out change[*PutUserResponse], err error) {
	all, err := tx.Access()
	if err != nil {
		return out, err
	}
	u, exists, err := tx.User(r.Name)
	out.answer = &PutUserResponse{r.answer(&u, exists, all.Users)}
	if err != nil || out.answer.Error != None {
		return out, err
	}
	r.change(&u, all.Version+1)
	out.write = func(tx *store.WriteTx) error {
		if len(r.DropMechanisms) > 0 && len(u.Credentials) == 0 {
			return tx.DropUser(r.Name)
		}
		if err := tx.PutUser(r.Name, u); err != nil || len(all.DecoyKey) > 0 || r.DecoyKey == "" {
			return err
		}
		return tx.ChangeAccess(func(a *store.Access) { a.DecoyKey = []byte(r.DecoyKey) })
	}
	return out, nil
}

func (r *PutUserRequest) answer(u *store.User, exists bool, users int64) AccessChange {
	switch {
	case exists && r.MustBeNew:
		return accessRefused(DuplicateResource, "user %q already exists", r.Name)
	case !exists && r.MustExist:
		return noSuchUser(r.Name)
	case !exists && users >= maxUsers:
		return accessRefused(PolicyViolation, "there are %d users, which is the limit: delete one", maxUsers)
	}
	for _, mechanism := range r.DropMechanisms {
		if !slices.ContainsFunc(u.Credentials, ofMechanism(mechanism)) {
			return accessRefused(ResourceNotFound, "user %q has no credential for %s", r.Name, mechanism)
		}
	}
	return accessChanged()
}

// change makes the row what the request asks for, as of a version of store.Access.
func (r *PutUserRequest) change(u *store.User, version uint64) {
	if u.Created == 0 {
		u.Created = version
	}
	if r.Role != "" {
		u.Admin = r.Role == RoleAdmin
	}
	for _, mechanism := range r.DropMechanisms {
		u.Credentials = slices.DeleteFunc(u.Credentials, ofMechanism(mechanism))
		u.PasswordSet = version
	}
	for _, c := range r.Credentials { // the newest is the last
		u.Credentials = slices.DeleteFunc(u.Credentials, ofMechanism(c.Mechanism))
		u.PasswordSet = version
		u.Credentials = append(u.Credentials, store.Credential{
			Mechanism: c.Mechanism, Iterations: c.Iterations, Salt: c.Salt, StoredKey: c.StoredKey, ServerKey: c.ServerKey,
		})
	}
}

func ofMechanism(mechanism string) func(store.Credential) bool {
	return func(c store.Credential) bool { return c.Mechanism == mechanism }
}
