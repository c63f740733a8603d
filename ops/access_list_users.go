package ops

import "github.com/cpnode/cpnode/store"

// ListUsersRequest lists users by name, without their secrets.
type ListUsersRequest struct{}

// ListUsersResponse has all users.
type ListUsersResponse struct {
	Users []UserInfo `json:"users"`
}

// UserInfo is one user.
type UserInfo struct {
	Name        string           `json:"name"`
	Role        string           `json:"role" doc:"admin or user."`
	Credentials []CredentialInfo `json:"credentials"`
	Tokens      []TokenInfo      `json:"tokens"`
}

// CredentialInfo is a mechanism by which a user can log in.
type CredentialInfo struct {
	Mechanism  string `json:"mechanism"`
	Iterations int32  `json:"iterations"`
}

// TokenInfo is a token, which may have expired.
type TokenInfo struct {
	TokenID   string `json:"token_id"`
	ExpiresAt int64  `json:"expires_at"`
}

// Validate accepts any request.
func (*ListUsersRequest) Validate(Limits) error { return nil }

// Query scans all users, of which there are at most maxUsers.
func (*ListUsersRequest) Query(tx *store.ReadTx, _ Limits) (any, error) {
	response := &ListUsersResponse{Users: []UserInfo{}}
	return response, tx.Users(func(name string, u *store.User) {
		info := UserInfo{Name: name, Role: RoleUser}
		if u.Admin {
			info.Role = RoleAdmin
		}
		for _, c := range u.Credentials {
			info.Credentials = append(info.Credentials, CredentialInfo{c.Mechanism, c.Iterations})
		}
		for _, t := range u.Tokens {
			info.Tokens = append(info.Tokens, TokenInfo{t.ID, t.ExpiresAt})
		}
		response.Users = append(response.Users, info)
	})
}
